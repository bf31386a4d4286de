// Package conns limits the API's connections and the memory of their requests and responses.
//
// [Tracker.Serve] starts a goroutine for each [Conn] that it admits. At a limit, a new connection
// displaces an idle one, or becomes a spare that serves only probes. Each [Payer] has a share
// of the memory, and each customer also of the connections.
//
// For each request, the server calls these methods on the connection's goroutine:
//
//	ReserveHead     // before reading the rest of a long head
//	ReserveBody     // before reading a large body
//	BeginRequest    // before the handler
//	ReserveResponse // if the response may be large
//	FinishRequest   // after the handler
//
// [TrackState] must be fasthttp's ConnState hook. Closing a Conn frees its reservations for body
// and response.
//
// One more goroutine, the deadline loop, runs from the first Serve until [Tracker.CloseAll].
package conns
