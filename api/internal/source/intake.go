package source

import (
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/svix/messages"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/nearest"
	"github.com/harepost/harepost/internal/panics"
	"github.com/harepost/harepost/internal/syserr"
)

// An intake validates and accepts the requests of one source, within one term. They have the rights
// of a full key of the account.
type intake struct {
	call   web.Call
	sends  *sendreq.Parser
	source string
	inlet  *engine.Inlet

	knownAppsOnly bool
}

// openIntake returns engine.ErrNotLeader on a follower.
func openIntake(env *web.Env, sends *sendreq.Parser, c *config) (*intake, error) {
	if env.IsFollower() {
		return nil, engine.ErrNotLeader
	}
	in := &intake{sends: sends, source: c.name, knownAppsOnly: c.knownAppsOnly}
	account, err := findAccount(env, c.account)
	if err == nil {
		in.inlet, err = env.Engine.OpenInlet(account, c.name)
	}
	ctx := audit.WithActor(env.Context, audit.Actor{Type: audit.Server, Name: "source " + c.name})
	in.call = web.Call{Env: env, Context: ctx, Account: account, Caller: web.Caller{Scope: web.Full}}
	return in, err
}

// err returns an error once the intake's term has ended or its account is deleted.
func (in *intake) err() error {
	if err := in.inlet.Err(); err != nil {
		return err
	}
	if _, err := in.call.Engine.Accounts().Get(in.call.Account); err != nil {
		return errAccountDeleted
	}
	return nil
}

var errAccountDeleted = errors.New("its account was deleted")

// findAccount returns the account with an id, or the only one with a name.
func findAccount(env *web.Env, ref string) (engine.AccountID, error) {
	var found []engine.AccountID
	var names []string
	for _, id := range env.Engine.Accounts().IDs() {
		a, err := env.Engine.Accounts().Get(id)
		if err != nil || id == engine.OperatorAccount {
			continue
		}
		if id.String() == ref {
			return id, nil
		}
		names = append(names, a.Name)
		if a.Name == ref {
			found = append(found, id)
		}
	}
	switch len(found) {
	case 0:
		return 0, fmt.Errorf("there is no account %q, see `harepost accounts list`%s", ref, nearest.Question(nearest.Mistyped(ref, names)))
	case 1:
		return found[0], nil
	}
	return 0, fmt.Errorf("%d accounts have the name %q: give account= the id of one", len(found), ref)
}

// A verdict sums up a batch.
type verdict struct {
	accepted, refused int
	firstLeft         *item
	waiting           *item         // firstLeft, or else the reader's obstacle
	wait              time.Duration // before it is offered again
	warning           string        // of an accepted request, if any had one
	warnedKey         string        // that request's idempotency key
}

// accept sets the outcome of each item. After an error, the intake must not be used again.
func (in *intake) accept(ctx context.Context, batch []item) (v verdict, err error) {
	defer panics.Recover(&err)
	if len(batch) == 0 {
		return v, nil
	}
	requests, now := make([]engine.InletRequest, len(batch)), in.call.Engine.Now()
	for i := range batch {
		r := &requests[i]
		r.Key, r.Receipt = batch[i].key, batch[i].receipt
		r.Err = in.decode(&batch[i], r, now, &v)
	}
	in.inlet.Accept(ctx, requests)
	// A refusal rests on this node's state, which a new leader may have changed, and on the account's trust.
	certain := in.err() == nil && (in.call.Cluster == nil || in.call.Cluster.Certain())
	for i := range batch {
		it, failure := &batch[i], requests[i].Err
		if errors.Is(failure, engine.ErrUnknown) || errors.Is(failure, engine.ErrUnauthorized) {
			err = failure
		}
		var p *problem.Problem
		switch it.outcome, p = in.judge(failure); {
		case it.outcome == accepted:
			v.accepted++
			in.warnOfSend(requests[i].Send, requests[i].Accepted, &v)
		case it.outcome == refused && certain:
			it.reason, v.refused = reasonOf(p), v.refused+1
		default:
			it.outcome, it.reason = left, p.Message
			if v.firstLeft == nil {
				v.firstLeft, v.wait = it, p.RetryAfter
			}
		}
	}
	if errors.Is(err, engine.ErrUnauthorized) {
		err = errAccountDeleted
	}
	return v, err
}

// warnOfSend checks the idempotency key of an accepted send. s is nil for a message.
func (in *intake) warnOfSend(s *engine.Send, receipt engine.Receipt, v *verdict) {
	if s == nil {
		return
	}
	w := jsondec.Warnings{Limit: 1}
	in.sends.WarnOfReusedKey(in.call.Account, s, receipt, &w)
	if err := in.sends.ReportDropped(in.call.Account, receipt); err != nil {
		w.Warn(err.Error())
	}
	if len(w.List) > 0 {
		v.warning, v.warnedKey = w.List[0], s.IdempotencyKey
	}
}

// decode validates an item as the API's route for it does, and completes r.
func (in *intake) decode(it *item, r *engine.InletRequest, now time.Time, v *verdict) (err error) {
	switch {
	case it.flaw != nil:
		return it.flaw
	case it.size > in.call.RequestBytes:
		return &problem.Problem{
			Status: fasthttp.StatusRequestEntityTooLarge, Message: "request is too large",
			Detail: fmt.Sprintf("it has %d bytes; the limit is %d bytes (the server's --max-request-bytes)", it.size, in.call.RequestBytes),
		}
	case it.app != "":
		m, retention, err := messages.Read(&in.call, it.app, it.request, now, !in.knownAppsOnly)
		r.App, r.Message, r.Retention, m.Traceparent = it.app, &m, retention, it.traceparent
		return err
	}
	parsed := in.sends.Acquire(in.call.Account, it.request)
	defer parsed.Release()
	if err := parsed.Decode(nil, now); err != nil {
		var message struct {
			EventType *string `json:"eventType"`
		}
		if json.Unmarshal(it.request, &message) == nil && message.EventType != nil {
			return &problem.Problem{Status: fasthttp.StatusBadRequest, Message: "app is missing", Detail: "a message needs the id or uid of its application"}
		}
		return err
	}
	send, warnings := parsed.Detach()
	send.Traceparent = cmp.Or(send.Traceparent, it.traceparent)
	r.Send = &send
	if len(warnings.List) > 0 {
		v.warning, v.warnedKey = warnings.List[0], cmp.Or(send.IdempotencyKey, it.key)
	}
	return nil
}

// judge returns the outcome of a request, and the API's response if it is not accepted.
func (in *intake) judge(err error) (outcome, *problem.Problem) {
	if err == nil {
		return accepted, nil
	}
	p := in.call.Problem(rest.Translate(err))
	switch {
	case in.knownAppsOnly && errors.Is(err, fanout.ErrNotFound):
		explained := *p
		explained.Detail = "this server does not have the application, and the source has create_apps=false; create it here, or publish to its server"
		return refused, &explained
	case errors.Is(err, engine.ErrSuspended), p.Status == fasthttp.StatusUnauthorized, p.Status == fasthttp.StatusTooManyRequests:
		return left, p
	case p.Status >= fasthttp.StatusInternalServerError:
		if errors.Is(err, engine.ErrOverloaded) && syserr.DiskFull(err) {
			full := *p
			full.Message = "the disk is full"
			return left, &full
		}
		return left, p
	}
	return refused, p
}

// maxReasonBytes bounds the error that a refused request keeps.
const maxReasonBytes = 1000

// reasonOf returns the text of a refusal in printable ASCII, which any database can store.
func reasonOf(p *problem.Problem) string {
	text := p.Error()
	if field, flaw, ok := strings.Cut(p.Message, ": "); ok && strings.HasPrefix(p.Detail, flaw) {
		text = field + ": " + p.Detail
	}
	var b strings.Builder
	for _, r := range text {
		switch {
		case b.Len() >= maxReasonBytes:
			return b.String() + "..."
		case r >= ' ' && r <= '~':
			b.WriteRune(r)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}

// Summary returns the beginning of a refusal's error, which quotes no part of a payload.
func Summary(reason string) string {
	summary, _, _ := strings.Cut(reason, ": ")
	return summary
}
