package web

import (
	"errors"
	"regexp"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
)

// The operator sees refused sends and messages, because many senders never read a response. Temporary
// refusals and a suspension are left out: they have conditions or alerts of their own, and senders
// are meant to retry them. So are requests without an account, which any stranger can make.

// NoteRefusal counts the error of a routed call, if the route accepts sends or messages. p is the
// error's response.
func (c *Call) NoteRefusal(err error, p *problem.Problem) {
	if c.Route.Scope != Send || c.IsDuplicate {
		return
	}
	if !isSendersFault(err, p) {
		c.noteOverload(c.Account, err)
		return
	}
	f := refusal{account: c.senderOf(err, p), route: c.Route.Path, sends: 1, cause: err}
	if batch, ok := errors.AsType[*BatchError](err); ok {
		f.sends, f.cause = batch.Sends, batch.Cause
	}
	if f.account == 0 {
		return
	}
	if !isTargetError(err) {
		c.Engine.CountInvalid(f.sends)
	}
	c.noteRefusal(c.HTTP, f)
}

// senderOf returns the account whose request was refused. It returns 0 for a stranger or a customer.
func (c *Call) senderOf(err error, p *problem.Problem) engine.AccountID {
	if expired, ok := errors.AsType[*engine.KeyExpiredError](err); ok {
		return expired.Account
	}
	if p.Status == fasthttp.StatusUnsupportedMediaType { // which precedes the authentication
		if payer := c.Identify(); !payer.IsCustomer() {
			return payer.Account
		}
	}
	if c.Caller.Kind == PortalToken {
		return 0
	}
	return c.Account
}

// NoteUnread counts a send or a batch that was refused before its body was read.
func (e *Env) NoteUnread(ctx *fasthttp.RequestCtx, a engine.AccountID, r *Route, p *problem.Problem) {
	if p.Status != fasthttp.StatusRequestEntityTooLarge {
		e.noteOverload(a, p)
		return
	}
	e.Engine.CountInvalid(1)
	e.noteRefusal(ctx, refusal{account: a, route: r.Path, sends: 1, cause: p})
}

// NoteRefusedSends counts the refusals in a batch whose response has a result for each send. With
// isUnseen the sender does not read those results, so a temporary refusal is a loss too.
func (c *Call) NoteRefusedSends(results []engine.SendResult, isUnseen bool) {
	c.NoteRefusedItems(len(results), func(i int) error { return results[i].Err }, isUnseen)
}

// NoteRefusedItems is NoteRefusedSends for n results of any kind.
func (c *Call) NoteRefusedItems(n int, errorOf func(i int) error, isUnseen bool) {
	f := refusal{account: c.Account, route: c.Route.Path, isUnseen: isUnseen}
	for i := range n {
		err := errorOf(i)
		if err == nil {
			continue
		}
		isFault := isSendersFault(err, c.Problem(err))
		if isFault && !isTargetError(err) {
			c.Engine.CountInvalid(1)
		}
		if isFault || isUnseen {
			f.sends, f.cause = f.sends+1, err
		}
	}
	if f.sends > 0 {
		c.noteRefusal(c.HTTP, f)
	}
}

// isSendersFault reports whether a refusal lasts until the sender, or its account's setup, changes.
func isSendersFault(err error, p *problem.Problem) bool {
	return p.Status/100 == 4 && p.Status != fasthttp.StatusTooManyRequests && !errors.Is(err, engine.ErrSuspended)
}

// isTargetError reports whether err is about a domain or an address. The engine's metric has counted it.
func isTargetError(err error) bool {
	_, isUnverified := errors.AsType[*engine.DomainNotVerifiedError](err)
	_, isBlocked := errors.AsType[*engine.AddressBlockedError](err)
	return isUnverified || isBlocked
}

// noteRefusal adds a refusal to the condition and to the log. Only the leader reports conditions.
func (e *Env) noteRefusal(ctx *fasthttp.RequestCtx, f refusal) {
	if e.IsFollower() {
		return
	}
	reason := e.reasonOf(f.cause)
	if e.refusals.add(f, reason, e.Engine.Now()) {
		e.Log.Warn("sends or messages were refused", "account", f.account.String(), "route", f.route, "refused", f.sends,
			"request_id", string(ctx.Response.Header.Peek(HeaderRequestID)), "reason", maskValues(reason))
	}
}

// maxReasonBytes bounds the text that a tally keeps.
const maxReasonBytes = 512

// reasonOf describes a refusal. It leaves out the detail of a handler's error, which repeats the value.
func (e *Env) reasonOf(err error) (reason string) {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		reason = p.Message
	} else if errors.Is(err, engine.ErrNotFound) {
		reason = err.Error() // it names the object
	} else {
		p := e.ItemProblem(err)
		reason = p.Error()
	}
	return strings.Clone(strings.ToValidUTF8(reason[:min(len(reason), maxReasonBytes)], ""))
}

var (
	quotedText = regexp.MustCompile(`"(\\.|[^"\\])*"?`)
	quotedName = regexp.MustCompile(`^"[\w.\[\]-]{1,32}"$`)
)

// maskValues hides the quotations in a reason, except for short names. A malformed request can have
// its payload or a secret where a name belongs, and keys without payload access read conditions.
func maskValues(reason string) string {
	return quotedText.ReplaceAllStringFunc(reason, func(quoted string) string {
		if quotedName.MatchString(quoted) {
			return quoted
		}
		return `"` + weburl.Masked + `"`
	})
}
