package dispatch

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/delivery/transform"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/limits/space"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/bodytext"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

const (
	// A script that exceeds a limit pauseAfter times in a row pauses its endpoint for scriptPause.
	pauseAfter, scriptPause = 3, 30 * time.Second

	// maxKeptRequestBytes is how much of a changed body an attempt keeps, as of a response.
	maxKeptRequestBytes = 20_000
)

// A transformed holds what a script has done in the current attempt.
type transformed struct {
	sent                               *fanout.SentRequest // nil if it has changed nothing
	moved                              bool                // the request does not go to the endpoint's URL
	chooser                            credential.Party    // of that other URL
	confidential, hasCompanysVariables bool                // see delivery.Attempt
	expiresAt                          int64               // of the message's payload
	took                               time.Duration
}

// mayUse reports whether the request's URL may get a credential of owner. The API has checked that for
// any URL but a script's.
func (t *transformed) mayUse(owner credential.Party) bool { return !t.moved || t.chooser.MayUse(owner) }

// transform replaces the request with the result of the endpoint's script. If that fails, it sets
// w.refusal, so the original is never sent.
func (w *attempter) transform() error {
	ep, req := w.route.endpoint, &w.request
	in := transform.Input{
		Account: account.ID(w.record.Account), Endpoint: ep, Script: ep.Script,
		EventType: w.record.Message.EventType, Payload: req.Body,
	}
	if len(w.received) > 0 {
		in.Received = &w.original
	}
	err := w.opts.Core.Read(func(st *state.State) (err error) {
		found := w.found
		if w.isLarge() {
			found, _, err = w.findAgain(st)
		}
		if err == nil {
			in.Params, w.script.expiresAt, err = w.opts.Reads.ScriptParams(st, &found, &w.record)
		}
		return err
	})
	if err != nil {
		return err
	}
	began := time.Now()
	out, err := w.opts.Scripts.Apply(w.dispatcher.stopTimer, &in)
	w.script.took = time.Since(began) - out.Queued // or a lack of CPU would make the URL look slow, and prevent the throttle
	w.warnings, w.script.hasCompanysVariables = out.Warnings, ep.Script.HasCompanysVariables()
	failure, isOwn := errors.AsType[*script.Failure](err)
	switch {
	case errors.Is(err, script.ErrBusy):
		w.releasePayload()
		w.claim = scheduler.Claim{}
		return errDeferred
	case isOwn:
		w.refuseScript(failure)
	case err != nil:
		w.refusal = &refusal{code: codeScript, detail: w.explainScripts(err)}
	case out.Cancel:
		w.route.ending = withheld
	default:
		return w.adopt(&out)
	}
	return nil
}

func (w *attempter) refuseScript(f *script.Failure) {
	w.refusal = &refusal{code: codeScript, detail: f.Reason, body: []byte(f.Message), verdict: scheduler.Erred}
	if f.Overruns > 0 {
		w.refusal.verdict = scheduler.Overloaded
	}
	if f.Overruns >= pauseAfter {
		w.refusal.pause = scriptPause
	}
}

// explainScripts returns the text for a failure of the pool. Customers read it, so only the log has
// the system's error.
func (w *attempter) explainScripts(err error) string {
	if errors.Is(err, script.ErrDisabled) {
		return err.Error()
	}
	if c := w.opts.Core; w.opts.Refusals.due(0, refusedHost{name: script.WorkerCommand}, c.Now()) {
		c.Logger.Error("a process for scripts cannot be started, so their attempts fail", "error", err)
	}
	return "the server could not start a process for scripts"
}

// adopt makes a script's result the request.
func (w *attempter) adopt(out *transform.Output) error {
	req := &w.request
	if !out.Unchanged {
		if err := w.replaceBody(out.Body); err != nil {
			return err
		}
	}
	w.script.moved = out.Moved
	if out.Moved {
		w.route.target, w.script.chooser, req.Restricted = &out.Target, out.Chooser, req.Restricted || out.Restricted
		req.Headers = append(emptied(req.Headers), transport.Header(reads.ContentTypeOf(&w.record.Message)))
		req.Headers = appendHeaders(req.Headers, &fanout.Endpoint{UserInfo: out.UserInfo, Headers: out.EndpointHeaders})
	}
	if i := slices.Index(req.Headers, transport.Header(reads.ContentTypeOf(&w.record.Message))); out.Converted && i >= 0 {
		req.Headers[i].Value = "application/json"
	} else if !out.Unchanged && len(w.received) > 0 && i >= 0 {
		req.Headers[i].Value = bodytext.TypeInUTF8(req.Headers[i].Value)
	}
	names := slices.Sorted(maps.Keys(out.Headers))
	for _, name := range names {
		w.setHeader(name, out.Headers[name])
	}
	if out.Method != req.Method || out.Moved || len(names) > 0 || !out.Unchanged {
		w.script.sent = &fanout.SentRequest{Method: out.Method, URL: out.Target.URL, Headers: names, BodyChanged: !out.Unchanged, Body: out.Body}
		w.script.confidential = out.Moved || len(w.route.endpoint.Script.Variables) > 0
	}
	req.Method = out.Method
	return nil
}

// concealHost keeps a host from a script out of w.result's texts, which the log and all readers get.
// It may come from the variables or the payload. It returns the target to name in its place.
func (w *attempter) concealHost() *delivery.Target {
	target, res := w.route.target, &w.result
	if !w.script.moved || target.Host == w.route.endpoint.Target.Host {
		return target
	}
	alias := "the host from the script of " + fanout.EndpointPrefix.Format(w.route.endpoint.ID)
	if res.Status == 0 && (res.Code == transport.CodeTLSFailure || strings.Contains(res.Detail, target.Host)) {
		res.Body, res.Detail = []byte(res.Detail), "at the host that the script has chosen" // stored like an exception
	}
	res.ProxyDetail = strings.ReplaceAll(res.ProxyDetail, target.Host, alias)
	if res.Blocked != nil {
		res.Blocked = new(*res.Blocked)
		res.Blocked.Host = alias
	}
	return &delivery.Target{Host: alias, Port: target.Port}
}

// replaceBody exchanges the message's payload, and its claim, for a script's body. That cannot be read
// again, so it is held until the attempt ends.
func (w *attempter) replaceBody(body []byte) error {
	w.releasePayload()
	req, d := &w.request, w.dispatcher
	req.Body, req.Written, req.Restore = body, nil, nil
	if len(body) <= maxSmallBytes {
		return nil
	}
	w.claim = scheduler.Claim{
		Group: req.Owner, Rate: w.inheritedRate(), Payload: scheduler.ID(w.record.ID),
		Bytes: int64(len(body)), Paced: w.route.endpoint.ByCustomer,
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if w.holding = d.sched.Admit(w.next.Item.ID, w.claim); !w.holding {
		return errDeferred
	}
	return nil
}

// setHeader replaces the request's headers of a name.
func (w *attempter) setHeader(name, value string) {
	others := slices.DeleteFunc(w.request.Headers, func(h transport.Header) bool { return strings.EqualFold(h.Name, name) })
	w.request.Headers = append(others, transport.Header{Name: name, Value: value})
}

// keepRequest adds the transformed request to the record of its attempt.
//
// The company's own message pays for as many bytes as it has, and the customer for the rest.
func (w *attempter) keepRequest(c *command.Attempt, made *delivery.Attempt) {
	sent, a := w.script.sent, account.ID(w.record.Account)
	kept, free := min(len(sent.Body), maxKeptRequestBytes), 2*space.ResponseBytes
	if !w.isPaid() {
		free += w.record.BodyBytes
	}
	size := kept + len(sent.URL) + len(strings.Join(sent.Headers, ""))
	if w.opts.Core.Space.IsShort() || size > free && !w.opts.Budgets.PayResponse(budget.Payer{Account: a, App: w.route.app.ID}, int64(size-free), made.CreatedAt) {
		kept, sent.URL, sent.Headers = min(kept, space.ResponseBytes), sent.URL[:min(len(sent.URL), space.ResponseBytes)], nil
	}
	sent.Body, sent.BodyTruncated = cutText(sent.Body, kept), kept < len(sent.Body)
	// It fails only if the account was just deleted.
	c.Request, _, _ = record.SentRequests.Encode(sent, w.opts.Vault.RecordCipher(a, w.record.ID[:]))
	c.RequestExpiresAt = w.script.expiresAt
	w.opts.Core.Space.ChargeDisk(len(c.Request))
}
