package engine

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/tracing"
	"github.com/harepost/harepost/test/must"
)

const callerTrace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

// A spanLog collects the spans of an engine that samples what its callers do, and all else.
type spanLog struct {
	mu    sync.Mutex
	spans []*Span
}

func (l *spanLog) install(o *Options) {
	o.Tracer = &Tracer{Ratio: 1, FollowParent: true, Record: func(s *Span) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.spans = append(l.spans, s)
	}}
}

// outline describes each span and its relation to the caller or to an acceptance, in sorted order.
func (l *spanLog) outline() (lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	names := map[TraceContext]string{tracing.Parse(callerTrace): "caller"}
	for _, s := range l.spans {
		names[s.Context] = s.Name
	}
	for _, s := range l.spans {
		line := s.Name
		if s.Parent.IsValid() && s.Parent.Trace == s.Trace {
			line += " < " + names[s.Parent]
		}
		if s.Link.IsValid() && s.Link.Trace != s.Trace {
			line += " ~ " + names[s.Link]
		}
		for _, a := range s.Attributes {
			if slices.Contains([]string{"http.request.resend_count", "error.type", "harepost.duplicate"}, a.Key) {
				line += fmt.Sprintf(" %s=%v", a.Key[strings.LastIndexByte(a.Key, '.')+1:], a.Value)
			}
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return lines
}

func (p *planner) tracedSend(traceparent string) *Send {
	s := p.send()
	s.Traceparent = traceparent
	return s
}

// Every attempt of a sampled delivery joins or links to its trace, also after a restart. No span has a path, header
// or body.
func TestTraceCoversAcceptanceAndAttempts(t *testing.T) {
	t.Parallel()
	send := func(p *planner, s *Send) DeliveryID {
		r, err := p.e.Send(p.t.Context(), p.a, s)
		must.NoError(p.t, err)
		return r.ID
	}
	for name, c := range map[string]struct {
		act  func(*planner)
		want []string
	}{
		"a retry after a restart links to the acceptance": {func(p *planner) {
			p.egress.failing.Store(true)
			s := p.tracedSend(callerTrace)
			s.Policy.MaxAttempts, s.Policy.Backoff, s.Policy.Jitter, s.Policy.BaseDelay, s.Policy.MaxDelay = 2, BackoffFixed, JitterNone, time.Minute, time.Minute
			send(p, s)
			must.Equal(p.t, "the caller's send", s.Traceparent, callerTrace)
			settleRuns()
			p.egress.failing.Store(false)
			p.reopen()
			synctest.Sleep(time.Minute)
		}, []string{"POST < accept send type=500", "POST ~ accept send resend_count=1", "accept send < caller"}},

		"an unsampled trace is neither stored nor recorded": {func(p *planner) {
			unsampled := callerTrace[:53] + "00"
			d, err := p.e.Delivery(p.t.Context(), p.a, send(p, p.tracedSend(unsampled)), ReadOptions{})
			must.NoError(p.t, err)
			must.Equal(p.t, "the stored trace", d.Traceparent, "")
		}, nil},

		"an invalid traceparent begins a trace": {func(p *planner) {
			send(p, p.tracedSend("00-00000000000000000000000000000000-00f067aa0ba902b7-01"))
		}, []string{"POST < accept send", "accept send"}},

		"a batch has a span for each send": {func(p *planner) {
			keyed, refused := p.tracedSend(callerTrace), p.tracedSend(callerTrace)
			keyed.IdempotencyKey, refused.Credential = "k", "missing"
			sends := []*Send{keyed, nil, keyed, refused}
			p.e.SendBatch(p.t.Context(), p.a, sends, make([]SendResult, len(sends)))
			must.Equal(p.t, "the caller's batch is unchanged", sends[0] == keyed && keyed.Traceparent == callerTrace, true)
		}, []string{"POST < accept send", "accept send < caller", "accept send < caller duplicate=true", "accept send < caller type=refused"}},

		"a callback links to its source": {func(p *planner) {
			s := p.tracedSend(callerTrace)
			s.Callback = &Callback{Target: s.Target, Method: "PUT", Policy: s.Policy}
			send(p, s)
		}, []string{"POST < accept send", "PUT ~ accept send", "accept send < caller"}},

		"a run does not continue the trace that stored its schedule": {func(p *planner) {
			p.store("s", p.tracedSend(callerTrace), 0, func(s *ScheduleSettings) { s.Cron = "5 9 * * *" })
			p.stepTo("2027-01-01 09:05Z")
		}, []string{"POST"}},

		"a message has an attempt for each endpoint, and a resend links to it": {func(p *planner) {
			p.addCustomer("shop", 2, 1)
			m, _, err := p.e.Messages().Create(p.t.Context(), p.a, "shop", &fanout.Message{EventType: "paid", Payload: []byte("{}"), Traceparent: callerTrace}, 0, nil)
			must.NoError(p.t, err)
			settleRuns()
			page, err := p.e.Catalog().Endpoints(p.t.Context(), p.a, m.App, fanout.Cursor[fanout.ID]{Limit: 3})
			must.NoError(p.t, err)
			enabled := slices.IndexFunc(page.Items, func(ep fanout.Endpoint) bool { return !ep.Disabled })
			must.NoError(p.t, p.e.Messages().Resend(p.t.Context(), p.a, m.App, m.ID, page.Items[enabled].ID))
		}, []string{"POST < accept message", "POST < accept message", "POST ~ accept message resend_count=1", "accept message < caller"}},
	} {
		t.Run(name, func(t *testing.T) {
			var spans spanLog
			withPlanner(t, "2027-01-01 09:00Z", spans.install, func(t *testing.T, p *planner) {
				c.act(p)
				settleRuns()
				must.Equal(t, "the spans", spans.outline(), c.want)
			})
		})
	}
}

func TestTraceIsStoredOnlyWithTracing(t *testing.T) {
	t.Parallel()
	for _, tracing := range []bool{false, true} {
		o := testOptions(t, vfs.NewMem())
		if tracing {
			new(spanLog).install(&o)
		}
		e := openEngine(t, o)
		a := newAccount(t, e)
		stored := func() string {
			s := sendTo(targetOf(t, "http://127.0.0.1:9/"), "x")
			s.Traceparent, s.NotBefore = callerTrace, time.Now().Add(time.Hour)
			r, err := e.Send(t.Context(), a, s)
			must.NoError(t, err)
			d, err := e.Delivery(t.Context(), a, r.ID, ReadOptions{})
			must.NoError(t, err)
			return d.Traceparent
		}
		must.Equal(t, "a trace is stored", strings.HasPrefix(stored(), callerTrace[:36]), tracing)
	}
}

func TestStoreIDIsKeptAndInLaterBackups(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", nil, func(t *testing.T, p *planner) {
		inBackup := func() string {
			b, err := p.e.Backup(t.Context())
			must.NoError(t, err)
			must.NoError(t, b.Close())
			return b.Manifest.StoreID
		}
		must.Equal(t, "the identity before the first call", inBackup(), "")
		id, err := p.e.Catalog().EnsureStoreID(t.Context())
		must.NoError(t, err)
		p.reopen()
		again, err := p.e.Catalog().EnsureStoreID(t.Context())
		must.NoError(t, err)
		must.Equal(t, "the identity after a restart, and in a backup", []any{len(id), again, inBackup()}, []any{16, id, id})
	})
}
