package conns

import (
	"testing"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"
)

func TestShutdownEitherClosesConnectionOrLetsItsRequestRun(t *testing.T) {
	tr := New(&Config{Connections: 2}, metrics.NewSet())
	for _, closesFirst := range []bool{true, false} {
		c := tr.Admit(remoteConn{remote: "192.0.2.1"})
		TrackState(c, fasthttp.StateIdle)
		if closesFirst {
			c.closeIfUnused(0)
		}
		TrackState(c, fasthttp.StateActive)
		c.closeIfUnused(0)
		if err := c.BeginRequest(false); c.closed.Load() != closesFirst || (err != nil) != closesFirst {
			t.Errorf("the shutdown came first: %t; closed: %t; BeginRequest: %v", closesFirst, c.closed.Load(), err)
		}
	}
}
