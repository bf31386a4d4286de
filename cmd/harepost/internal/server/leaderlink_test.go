package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/raftstore"
	"github.com/harepost/harepost/test/must"
)

// A linkWorld is what a follower's leaderLink finds.
type linkWorld struct {
	term        uint64
	leads       bool      // the node itself
	silentSince time.Time // zero while the leader is heard
	hellosWork  bool
	connects    string // "work", "are refused" or "time out"
}

// startLink runs a leaderLink, and the hellos that it observes, in the current world.
func startLink(t *testing.T, world *atomic.Pointer[linkWorld], log *slog.Logger) *leaderLink {
	l := &leaderLink{log: log}
	l.status = func() raftstore.Status {
		w := world.Load()
		st := raftstore.Status{Role: raft.Follower, Term: w.term, Leader: "n2", LeaderAt: "a2:1", Contact: time.Now()}
		if w.leads {
			st.Role = raft.Leader
		}
		if !w.silentSince.IsZero() {
			st.Contact = w.silentSince
		}
		return st
	}
	l.dial = func(ctx context.Context, _ string) (net.Conn, error) {
		switch world.Load().connects {
		case "are refused":
			return nil, errors.New("refused")
		case "time out":
			<-ctx.Done()
			return nil, ctx.Err()
		}
		conn, _ := net.Pipe()
		return conn, nil
	}
	hello := l.observe(func(context.Context, string, *fasthttp.Request, *fasthttp.Response) error {
		if world.Load().hellosWork {
			return nil
		}
		return raftstore.ErrUnknown
	})
	go l.run(t.Context())
	go func() {
		for t.Context().Err() == nil {
			_ = hello(t.Context(), "a2:1", nil, nil)
			select {
			case <-time.After(2 * time.Second):
			case <-t.Context().Done():
			}
		}
	}()
	return l
}

func TestLeaderLinkBreaksOnlyByFailedConnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var world atomic.Pointer[linkWorld]
		var log strings.Builder
		world.Store(&linkWorld{term: 1, hellosWork: true})
		l := startLink(t, &world, slog.New(slog.NewTextHandler(&log, nil)))
		time.Sleep(100 * time.Millisecond) // so that no change coincides with a check
		f := func(what string, w linkWorld, seconds time.Duration, isBroken bool) {
			t.Helper()
			world.Store(&w)
			synctest.Sleep(seconds * time.Second)
			must.Equal(t, what, l.isBroken(w.term), isBroken)
		}
		f("slow responses", linkWorld{term: 1, connects: "work"}, 60, false)
		f("only the old connections work", linkWorld{term: 1, hellosWork: true, connects: "are refused"}, 60, false)
		f("the first refusals", linkWorld{term: 1, connects: "are refused"}, 5, false)
		f("five seconds of refusals", linkWorld{term: 1, connects: "are refused"}, 3, true)
		f("a minute of refusals", linkWorld{term: 1, connects: "are refused"}, 60, true)
		f("a connect works", linkWorld{term: 1, connects: "work"}, 1, false)
		must.Equal(t, "logged failures", strings.Count(log.String(), "cannot connect"), 1)
		must.Equal(t, "logged recoveries", strings.Count(log.String(), "again"), 1)

		f("the first timeouts", linkWorld{term: 1, connects: "time out"}, 5, false)
		f("five seconds of timeouts", linkWorld{term: 1, connects: "time out"}, 2, true)
		f("a new leader", linkWorld{term: 2, connects: "are refused"}, 0, false)
		f("the first refusals of the new leader", linkWorld{term: 2, connects: "are refused"}, 5, false)
		f("more refusals of the new leader", linkWorld{term: 2, connects: "are refused"}, 5, true)
		f("the node leads", linkWorld{term: 3, leads: true, connects: "are refused"}, 60, false)
		f("the leader has died", linkWorld{term: 4, silentSince: time.Now(), connects: "are refused"}, 60, false)
	})
}
