package api

import "github.com/harepost/harepost/api/internal/conns"

// Estimated response sizes, which are reserved until the real size is known.
const (
	readResponseBytes    = 64 << 10
	metricsResponseBytes = 256 << 10
	batchResultBytes     = 160 // per send
)

// estimateResponse returns how many bytes to reserve before a call is handled or forwarded.
func (s *Server) estimateResponse(c *call, r *route) int64 {
	switch {
	case !c.Reads:
		if r.path == "/v1/send/batch" && s.o.Cluster != nil && s.o.Cluster.Reign() == 0 {
			return readResponseBytes // on the leader, sendBatch knows the number of sends
		}
		return 0
	case r.path == "/metrics":
		return metricsResponseBytes
	case r.access == public:
		return 0
	case r.largeReads, c.HTTP.QueryArgs().Has("include"):
		return max(readResponseBytes, int64(s.o.RequestBytes))
	}
	return readResponseBytes
}

// reserveResponse waits for memory for a response of about n bytes, if that is large.
func (s *Server) reserveResponse(c *call, n int64) error {
	if n <= conns.SmallBodyBytes || c.conn == nil || c.conn.HasReservedResponse() {
		return nil
	}
	return c.conn.ReserveResponse(s.auth.identify(c), n)
}
