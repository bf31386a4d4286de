package dispatch

import (
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/internal/quota"
	"github.com/harepost/harepost/transport"
)

const (
	refusalEvery    = time.Hour // between two log lines about one host
	maxRefusedHosts = 256       // bound on Refusals.logged
)

// refusalLines bounds the log lines of each refusalSource, which can name any number of hosts.
var refusalLines = quota.Rate{Burst: 20, Units: 20, Interval: refusalEvery}

// A refusalSource is an account, or all of its customers. Each cause counts apart.
type refusalSource struct {
	account    account.ID
	restricted bool
	cause      string
}

// Refusals explains the refusals of the address guard and the forward proxy to the operator and to
// trusted accounts.
type Refusals struct {
	Core    *core.Core
	Egress  Egress
	Trusted func(account.ID) bool

	mu     sync.Mutex
	logged map[refusedHost]time.Time
	lines  *quota.Limiter[refusalSource]
}

// A refusedHost is the subject of a log line. A restricted request needs a different flag.
type refusedHost struct {
	name       string
	restricted bool
	cause      string // "proxy" or "dns"; empty for the address guard
}

// Report logs a refusal, at most once an hour for a host, and returns the reason for a
// trusted account, "" for others.
func (r *Refusals) Report(a account.ID, blocked *transport.BlockedError) string {
	reason := blocked.Reason()
	if r.due(a, refusedHost{name: blocked.Host, restricted: blocked.Restricted}, r.Core.Now()) {
		r.Core.Logger.Warn("SSRF protection refused a destination", "host", blocked.Host, "account", a, "reason", reason)
	}
	if !r.Trusted(a) {
		return ""
	}
	return reason
}

func (r *Refusals) due(a account.ID, host refusedHost, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, ok := r.logged[host]; ok && now.Sub(last) < refusalEvery {
		return false
	}
	if r.lines == nil {
		r.lines = quota.New[refusalSource](refusalLines)
	}
	if r.lines.Take(refusalSource{a, host.restricted, host.cause}, 1, now) > 0 {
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
func (r *Refusals) explain(rec *delivery.Record, t *delivery.Target, res *transport.Result) string {
	a, text := account.ID(rec.Account), res.Error()
	if res.Blocked != nil {
		r.Report(a, res.Blocked)
		return text
	}
	_, err := r.Egress.CheckKnown(t.Host, t.Port)
	blocked, ok := err.(*transport.BlockedError)
	if !ok {
		return text // the name now resolves to other addresses
	}
	if reason := r.Report(a, blocked); reason != "" && !rec.OfMessage() {
		return text + ": " + reason
	}
	return text
}

// explainProxy is explain for an attempt with a ProxyDetail. A proxy's reason can name private
// addresses, so the same readers get them.
func (r *Refusals) explainProxy(rec *delivery.Record, t *delivery.Target, res *transport.Result) string {
	a := account.ID(rec.Account)
	// Customers choose the hosts of messages, and must not use up the lines of the account's sends.
	if r.due(a, refusedHost{name: t.Host, restricted: rec.OfMessage(), cause: "proxy"}, r.Core.Now()) {
		r.Core.Logger.Warn("the egress proxy did not deliver to a destination", "host", t.Host, "account", a, "reason", res.ProxyDetail)
	}
	if rec.OfMessage() || !r.Trusted(a) {
		return res.Error()
	}
	return string(res.Code) + ": " + res.ProxyDetail
}

// explainService is explain for an attempt with a ServiceName. A customer can do nothing with that
// name, so for a customer's endpoint only the log has it.
func (r *Refusals) explainService(rec *delivery.Record, res *transport.Result, ofCustomer bool) string {
	a, advice := account.ID(rec.Account), "if the host is a Kubernetes Service, write it as "+res.ServiceName
	switch {
	case !r.Trusted(a):
	case !ofCustomer:
		return res.Error() + "; " + advice
	case r.due(a, refusedHost{name: res.ServiceName, cause: "dns"}, r.Core.Now()):
		r.Core.Logger.Info("an endpoint's host does not resolve as a public name", "account", a, "advice", advice)
	}
	return res.Error()
}
