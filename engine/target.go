package engine

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/transport"
)

// checkWait bounds the total time that one request waits for DNS. A host that is unresolved by then
// is accepted unchecked, because the attempt checks it again.
const checkWait = 5 * time.Second

// checkTarget checks that the account may send to the target and that its address is allowed. It
// reports whether it waited for a DNS lookup.
//
// An IP literal is checked first, since no domain could cover it. A name is resolved only after it
// is known to belong to the account. A name that does not resolve is accepted: DNS failures are
// often temporary, and the attempt reports those that are not.
func (e *Engine) checkTarget(ctx context.Context, a AccountID, t *Target) (waited bool, err error) {
	_, isLiteral := transport.ParseLiteral(t.Host)
	if isLiteral {
		if waited, err := e.checkAddress(ctx, a, t); err != nil {
			return waited, err
		}
	}
	if !e.covers(a, t.Host) {
		return false, &DomainNotVerifiedError{Host: t.Host}
	}
	if isLiteral {
		return false, nil
	}
	return e.checkAddress(ctx, a, t)
}

func (e *Engine) checkAddress(ctx context.Context, a AccountID, t *Target) (waited bool, err error) {
	known, err := e.opts.Transport.CheckKnown(t.Host, t.Port)
	if !known {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, checkWait)
		defer cancel()
		if !e.lookups.Acquire(ctx, a) {
			return true, nil
		}
		defer e.lookups.Release(a)
		err = e.opts.Transport.CheckHost(ctx, t.Host, t.Port)
	}
	if blocked, ok := errors.AsType[*transport.BlockedError](err); ok {
		return !known, &AddressBlockedError{Host: t.Host, Reason: e.refusals.report(e, a, blocked)}
	}
	return !known, nil
}

// covers reports whether the account may send to the host, if the address guard allows it.
func (e *Engine) covers(a AccountID, host string) bool {
	return e.state().Directory().Covers(a, host) || e.opts.DevLoopback && isLoopback(host) || e.isEventsHost(a, host) || e.Trusted(a)
}

// isEventsHost reports whether the operator's account sends its events to host, which then needs no
// verified domain.
func (e *Engine) isEventsHost(a AccountID, host string) bool {
	return a == OperatorAccount && e.opts.Events.Target != nil && e.opts.Events.Target.Host == host
}

func isLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	addr, ok := transport.ParseLiteral(host)
	return ok && addr.Unmap().IsLoopback()
}

// LooksUp reports whether the server resolves a host name. It resolves names of private networks
// only if private addresses are allowed.
func (e *Engine) LooksUp(host string) bool {
	_, err := e.opts.Transport.CheckKnown(host, 443)
	blocked, ok := errors.AsType[*transport.BlockedError](err)
	return !ok || blocked.Address.IsValid()
}

const (
	refusalEvery    = time.Hour // between two log lines about one host
	maxRefusedHosts = 256       // bound on refusals.logged
)

// refusals explains the address guard's refusals to the operator and to trusted accounts.
type refusals struct {
	mu     sync.Mutex
	logged map[refusedHost]time.Time
}

// A refusedHost is the subject of a log line. A restricted request needs a different flag.
type refusedHost struct {
	name       string
	restricted bool
}

// report logs a refusal, at most once an hour for a host, and returns the reason for a
// trusted account, "" for others.
func (r *refusals) report(e *Engine, a AccountID, blocked *transport.BlockedError) string {
	reason := blocked.Reason()
	if r.due(refusedHost{blocked.Host, blocked.Restricted}, e.opts.Now()) {
		e.opts.Logger.Warn("the address guard refused a destination", "host", blocked.Host, "account", a, "reason", reason)
	}
	if !e.Trusted(a) {
		return ""
	}
	return reason
}

func (r *refusals) due(host refusedHost, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, ok := r.logged[host]; ok && now.Sub(last) < refusalEvery {
		return false
	}
	if r.logged == nil || len(r.logged) >= maxRefusedHosts {
		r.logged = make(map[refusedHost]time.Time)
	}
	host.name = strings.Clone(host.name) // it may alias a request
	r.logged[host] = now
	return true
}

// explain returns the error text of an attempt that the address guard refused. Customers read the
// attempts of messages, so for those only the log names the address and the flag.
func (r *refusals) explain(e *Engine, rec *delivery.Record, t *Target, res *transport.Result) string {
	a, text := AccountID(rec.Account), res.Error()
	if res.Blocked != nil {
		r.report(e, a, res.Blocked)
		return text
	}
	_, err := e.opts.Transport.CheckKnown(t.Host, t.Port)
	blocked, ok := err.(*transport.BlockedError)
	if !ok {
		return text // the name now resolves to other addresses
	}
	if reason := r.report(e, a, blocked); reason != "" && !rec.OfMessage() {
		return text + ": " + reason
	}
	return text
}
