package dispatch

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/tracing"
	"github.com/harepost/harepost/transport"
)

// beginTrace sets w.span if the attempt is sampled, and passes the trace to the receiver if the
// operator wants that. It must follow resolve, which began at the given time.
//
// The first attempt is a child of the acceptance. Any other begins a trace that links to it, because
// a collector does not keep a trace open for the days that retries can take.
func (w *attempter) beginTrace(t *tracing.Tracer, began time.Time) {
	rec := &w.record
	accepted := tracing.Parse(rec.Traceparent)
	own, parent, link := accepted, tracing.Context{}, tracing.Context{}
	switch {
	case rec.ScheduleID != "": // a run has no request, whose acceptance could have been sampled
		own = t.Begin(tracing.Context{})
	case !accepted.Sampled:
	case w.next.Item.Attempt == 1 && rec.CallbackOf == "":
		own, parent = accepted.Child(), accepted
	default:
		own, link = tracing.NewTrace(), accepted
	}
	if own.Sampled {
		w.span = &tracing.Span{Context: own, Parent: parent, Link: link, Kind: tracing.Client, Start: began}
	}
	isOwn := func(h transport.Header) bool { return strings.EqualFold(h.Name, tracing.Header) }
	if req := &w.request; t.ToReceivers && own.IsValid() && !slices.ContainsFunc(req.Headers, isOwn) {
		req.Headers = append(req.Headers, transport.Header{Name: tracing.Header, Value: own.String()})
	}
}

// endTrace records w.span and its phases, for an attempt that gives its delivery the status.
func (w *attempter) endTrace(made *delivery.Attempt, status delivery.Status) {
	s, rec, res := w.span, &w.record, &w.result
	s.Name, s.End = rec.Method, w.opts.Core.Now()
	target, peer := w.route.target, made.RemoteIP
	if w.script.moved { // a script can put a variable or a part of the payload even into the host
		target, peer = &w.route.endpoint.Target, ""
	}
	s.AddText("url.scheme", target.Scheme)
	s.AddText("server.address", target.Host)
	s.AddNumber("server.port", int(target.Port))
	s.AddText("network.peer.address", peer)
	s.AddText("http.request.method", rec.Method)
	s.AddNumber("http.request.resend_count", made.Number-1)
	s.AddNumber("http.response.status_code", made.HTTPStatus)
	s.AddText("harepost.account.id", account.ID(rec.Account).String())
	s.AddText("harepost.delivery.id", rec.ID.String())
	s.AddText("harepost.delivery.status", status.String())
	s.AddText("harepost.schedule.id", rec.ScheduleID)
	s.AddText("harepost.callback_of", rec.CallbackOf)
	s.AddFlag("harepost.connection.reused", res.Timing.Reused)
	m := &rec.Message
	if rec.OfMessage() {
		s.AddText("messaging.message.id", fanout.MessagePrefix.Format(fanout.IDOf(m.ID)))
		s.AddText("harepost.application.id", fanout.AppPrefix.Format(m.App))
		s.AddText("harepost.endpoint.id", fanout.EndpointPrefix.Format(m.Endpoint))
		s.AddText("harepost.event_type", m.EventType)
	}
	switch {
	case made.Outcome == delivery.OutcomeDelivered, made.Withheld:
	case w.route.ending != nil:
		s.Fail("not_sent")
	case made.HTTPStatus != 0:
		s.Fail(strconv.Itoa(made.HTTPStatus))
	default:
		s.Fail(string(res.Code))
	}
	w.recordPhases()
	w.opts.Core.Tracer.Record(s)
}

// phaseOfFailure has the errors that only one phase can cause.
var phaseOfFailure = map[transport.Code]string{
	transport.CodeDNSFailure: "dns", transport.CodeConnectionRefused: "connect", transport.CodeTLSFailure: "tls",
}

// recordPhases records a child of w.span for each phase that the attempt has had. Only their
// durations are measured, so the connection's phases are placed after each other, and the wait at the end.
func (w *attempter) recordPhases() {
	s, res := w.span, &w.result
	record := func(name string, start time.Time, took time.Duration) (end time.Time) {
		end = start.Add(took)
		if took > 0 {
			phase := &tracing.Span{Context: s.Child(), Parent: s.Context, Name: name, Kind: tracing.Internal, Start: start, End: end}
			if phaseOfFailure[res.Code] == name {
				phase.Fail(string(res.Code))
			}
			w.opts.Core.Tracer.Record(phase)
		}
		return end
	}
	record("transform", s.Start, w.script.took)
	t, at, waitFrom := &res.Timing, res.Started, res.Started.Add(res.Latency-res.Timing.FirstByte)
	if t.Resent { // the timings describe the second connection
		at = waitFrom.Add(-t.DNS - t.Connect - t.TLS)
	}
	at = record("dns", at, t.DNS)
	at = record("connect", at, t.Connect)
	record("tls", at, t.TLS)
	record("wait for response", waitFrom, t.FirstByte)
}
