package engine

import (
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/transport"
)

const (
	refusalEvery    = time.Hour // between two log lines about one host
	maxRefusedHosts = 256       // bound on refusals.logged
)

// refusals explains the address guard's refusals to the operator and to trusted accounts.
type refusals struct {
	mu     sync.Mutex
	logged map[string]time.Time // by host
}

// report logs a refusal, at most once an hour for a host, and returns the reason for a
// trusted account, "" for others.
func (r *refusals) report(e *Engine, a AccountID, blocked *transport.BlockedError) string {
	reason := blocked.Reason()
	if r.due(blocked.Host, e.opts.Now()) {
		e.opts.Logger.Warn("the address guard refused a destination", "host", blocked.Host, "account", a, "reason", reason)
	}
	if !e.Trusted(a) {
		return ""
	}
	return reason
}

func (r *refusals) due(host string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, ok := r.logged[host]; ok && now.Sub(last) < refusalEvery {
		return false
	}
	if r.logged == nil || len(r.logged) >= maxRefusedHosts {
		r.logged = make(map[string]time.Time)
	}
	r.logged[strings.Clone(host)] = now // the host may alias a request
	return true
}

// explain returns the error text of an attempt that the address guard refused.
func (r *refusals) explain(e *Engine, a AccountID, t *Target, text string) string {
	_, err := e.opts.Transport.CheckKnown(t.Host, t.Port)
	blocked, ok := err.(*transport.BlockedError)
	if !ok {
		return text // the name now resolves to other addresses
	}
	if reason := r.report(e, a, blocked); reason != "" {
		return text + ": " + reason
	}
	return text
}
