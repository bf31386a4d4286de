// Package conns limits the API's connections and the memory of their requests and responses.
//
// [Tracker.Serve] starts a goroutine for each [Conn] that it admits. At a connection limit, the tracker
// closes an idle connection to admit the new one. If it cannot, the new connection becomes a spare
// connection, which serves only probes (liveness, readiness and metrics).
//
// A [Payer] is the party that a request is charged to: an account, or one of the account's customers.
// Each payer may use only a limited share of the memory. Each customer may also use only a limited
// share of the connections.
//
// For each request, the server calls these methods on the connection's goroutine:
//
//	ReserveHead     // before reading the rest of a long request line and headers
//	ReadAhead       // before reading a chunked body
//	ReserveBody     // before reading a large body
//	BeginRequest    // before the handler
//	TrimBody        // also before the handler
//	ReserveResponse // if the response may be large
//	FinishRequest   // after the handler
//
// [TrackState] must be fasthttp's ConnState hook. Closing a Conn frees its reservations for body
// and response.
//
// One more goroutine, the deadline loop, runs from the first Serve until [Tracker.CloseAll].
package conns
