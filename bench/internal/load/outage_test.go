package load

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/must"
)

func TestOnlyAServerThatDoesNotRespondIsAway(t *testing.T) {
	for head, isAway := range map[string]bool{
		"502 Bad Gateway": true, "503 Unavailable": true, "no status": true,
		"503 Unavailable\r\nRetry-After: 1": false, "429 Too Many Requests": false, "500 Error": false,
	} {
		o := openLoad(serveResponses(t, func(int, []byte) string { return "HTTP/1.1 " + head + "\r\n\r\n" }), 1000, 20*time.Millisecond)
		o.AwayWait = time.Minute
		if isAway {
			o.AwayWait = time.Millisecond
		}
		g, err := Generate(t.Context(), o, nil)
		if (err != nil) != isAway || isAway && !strings.Contains(err.Error(), "away") || g.LongestPause == 0 {
			t.Errorf("%q: %v, with %+v", head, err, g)
		}
	}
}

func TestLoadOutlastsAnOutageAtItsEnd(t *testing.T) {
	o := openLoad(serveResponses(t, func(n int, _ []byte) string {
		if n < 22 {
			return "broken\r\n\r\n"
		}
		return responseAccepted
	}), 1000, 20*time.Millisecond)
	o.AwayWait = time.Minute
	g, err := Generate(t.Context(), o, nil)
	if err != nil || g.Failed != 22 || g.Accepted != 1 || g.FailedConnections != 1 || g.LongestPause < 3*refusedPause {
		t.Errorf("%v, with %+v", err, g)
	}
}

func TestBoundedLoadMakesOnlyTheAllowedSends(t *testing.T) {
	o := openLoad(serveResponses(t, func(int, []byte) string { return responseAccepted }), 0, time.Minute)
	stop := make(chan struct{})
	o.Rate, o.Connections, o.Bounded, o.Allowed, o.Stop = Rate{}, 8, true, new(atomic.Uint64), stop
	o.Allowed.Store(3)
	g, err := Generate(t.Context(), o, func(p Progress) {
		if p.Accepted >= 3 && !isClosed(stop) {
			close(stop)
		}
	})
	if err != nil || g.Attempted != 3 {
		t.Errorf("%d sends, %v", g.Attempted, err)
	}
}

func TestIdleConnectionsFailNoSendsAfterARestart(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) }))
	defer server.Close()
	o := openLoad(server.URL, 1, time.Second)
	o.Connections = 8
	writer, err := newRequestWriter(o)
	must.NoError(t, err)
	l := &generator{options: o, writer: writer, accepted: harness.NewSequenceSet(), outage: new(outageWatch)}
	senders, err := l.connect(t.Context())
	must.NoError(t, err)
	for range 2 {
		for _, s := range senders {
			must.NoError(t, s.buildRequest(0))
			_, err := s.send(t.Context(), 0)
			must.NoError(t, err)
			defer s.close()
		}
		server.CloseClientConnections()
	}
	must.Equal(t, "failed sends", l.progress(senders).Failed, 1)
}
