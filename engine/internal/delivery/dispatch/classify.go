package dispatch

import (
	"net/http"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/transform"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// classify completes the record of an attempt from its result, and reports that to the destination.
func (w *attempter) classify(made *delivery.Attempt) {
	o, rec, res := w.opts, &w.record, &w.result
	target := w.concealHost()
	made.Outcome, made.HTTPStatus, made.Error = outcomes[res.Outcome], res.Status, res.Error()
	made.StartedAt, made.CreatedAt, made.Latency = res.Started, w.beginWrite(o.Core.Now()), res.Latency
	made.Timing, made.Confidential = delivery.Timing(res.Timing), w.script.confidential
	made.ResponseBody, made.BodyTruncated, made.ResponseHeaders = res.Body, res.BodyTruncated, res.Headers
	if !rec.OfMessage() && o.Core.State().Protocol() >= protocol.Release0_12 {
		made.Failure = failureKinds[res.Failure]
	}
	if res.Code == transport.CodeAddressBlocked {
		made.Error = o.Refusals.explain(rec, target, res)
		if w.script.moved && w.request.Restricted && !o.Catalog.IsRestricted(w.route.app, w.route.endpoint) {
			w.warnings = append(w.warnings, transform.RestrictedWarning)
		}
	}
	if res.ProxyDetail != "" {
		made.Error = o.Refusals.explainProxy(rec, target, res)
	}
	if res.ServiceName != "" && !w.script.moved { // a script's host may be confidential
		made.Error = o.Refusals.explainService(rec, res, w.route.app != nil && w.route.app.IsCustomer())
	}
	if w.usedUpTimeout() {
		timeout, advice := w.timeoutAdvice()
		made.Error += " of " + strings.Replace(phrase.Duration(timeout), ".0 ", " ", 1) + "; " + advice
	}
	for _, addr := range res.Tried {
		if _, isLiteral := transport.ParseLiteral(target.Host); !isLiteral { // otherwise the URL shows it
			made.Tried = append(made.Tried, addr.String())
		}
	}
	if res.RemoteIP.IsValid() {
		if res.RemoteIP != w.remote {
			w.remote, w.remoteText = res.RemoteIP, res.RemoteIP.String()
		}
		made.RemoteIP = w.remoteText
	}
	w.ended = verdict(rec, res)
	if r := w.refusal; r != nil {
		w.ended = scheduler.Ended{Took: res.Latency, Verdict: r.verdict, RetryAfter: r.pause}
	} else {
		w.ended.Took += w.script.took
	}
	w.ended.Took += res.BodyDuration // it has kept its slot
	o.Core.Metrics.ObserveAttempt(made, res.Connected)
	switch {
	case made.Outcome == delivery.OutcomeDelivered:
	case rec.Message.Test:
		w.excuseFailedTest()
	default:
		o.Destinations.NoteFailure(rec, w.url, made)
	}
}

// unsignedTestWarning explains the refusal of a test event by an inbox's handler.
const unsignedTestWarning = "a test event lacks the provider's signature, so a handler that verifies it is expected to refuse it: to test the handler, replay a real message"

// excuseFailedTest keeps the failure of a test event from counting against its endpoint.
func (w *attempter) excuseFailedTest() {
	if w.ended.RetryAfter == 0 { // a pause that the receiver has asked for still holds
		w.ended.Verdict = scheduler.NoVerdict
	}
	if app := w.route.app; !app.IsCustomer() && !app.Operational && w.result.Status >= http.StatusBadRequest {
		w.warnings = append(w.warnings, unsignedTestWarning)
	}
}

// usedUpTimeout reports whether the request has ended because of the delivery's own timeout. The
// limits of a proxy, of a slow job's connection and of its slot do not depend on that.
func (w *attempter) usedUpTimeout() bool {
	res, timeout := &w.result, w.request.Timeout
	return res.TimedOut && (res.Connected || res.Latency >= timeout-timeout/10)
}

// timeoutAdvice returns the timeout after usedUpTimeout, and what to do. More time rarely helps a connect.
func (w *attempter) timeoutAdvice() (timeout time.Duration, advice string) {
	req, app := &w.request, w.route.app
	switch {
	case w.result.StreamBroken && req.StreamTimeout > req.Timeout:
		return req.StreamTimeout, "let the receiver end its response sooner"
	case len(w.result.Tried) > 0:
		return req.Timeout, "check that the receiver's machine is running, and that no firewall drops the connection"
	case app != nil && !app.IsCustomer():
		return req.Timeout, "finish the response before doing slow work, or have the operator raise --svix-timeout"
	}
	return req.Timeout, w.profile.RaiseTimeout(&w.record)
}

// verdict converts the result of an attempt into feedback about its destination.
func verdict(rec *delivery.Record, res *transport.Result) scheduler.Ended {
	end := scheduler.Ended{Took: res.Latency, Verdict: scheduler.Faulty, Handshake: res.Timing.TLS > 0, Reused: res.Timing.Reused}
	// A flow may span several hosts, so one failed connection does not make it unreachable.
	end.Unreachable = !res.Connected && rec.FlowKey == ""
	switch {
	case res.Local, res.Code == transport.CodeAddressBlocked:
		end.Verdict = scheduler.NoVerdict
	case res.Outcome == transport.Delivered:
		end.Verdict = scheduler.Healthy
	case res.Outcome == transport.Rejected:
		end.Verdict = scheduler.Rejected
	case res.Status == http.StatusInternalServerError:
		end.Verdict = scheduler.Erred
	case res.Status == http.StatusTooManyRequests:
		end.Verdict = scheduler.Throttled
	case res.Status >= 400 && res.Status < 500 && res.Status != http.StatusRequestTimeout:
		end.Verdict = scheduler.Rejected // retried by Policy.RetryOn, which concerns only this delivery
	case res.Status == http.StatusServiceUnavailable, res.Status == http.StatusRequestTimeout, res.Code == transport.CodeTimeout,
		res.Status == http.StatusBadGateway, res.Status == http.StatusGatewayTimeout: // a gateway whose server is down or slow
		end.Verdict = scheduler.Overloaded
	}
	asked := res.Status == http.StatusTooManyRequests || res.Status == http.StatusServiceUnavailable
	if asked && res.Outcome == transport.Failed && res.HasRetryAfter && rec.Policy.RespectRetryAfter {
		end.RetryAfter = res.RetryAfter
	}
	return end
}

var outcomes = [...]delivery.Outcome{
	transport.Delivered: delivery.OutcomeDelivered,
	transport.Failed:    delivery.OutcomeFailed,
	transport.Rejected:  delivery.OutcomeRejected,
}

var failureKinds = [...]delivery.Failure{
	transport.OtherFailure:  delivery.OtherFailure,
	transport.Unavailable:   delivery.Unavailable,
	transport.MayHaveWorked: delivery.MayHaveWorked,
}
