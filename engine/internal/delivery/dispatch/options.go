package dispatch

import (
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/delivery/transform"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// An Egress is the part of [transport.Transport] that attempts use.
type Egress interface {
	Do(req *transport.Request, res *transport.Result)
	CheckKnown(host string, port uint16) (known bool, err error)
}

// Options hold what the dispatchers of all terms share. All fields are required.
type Options struct {
	Core         *core.Core
	Vault        *vault.Vault
	Catalog      *catalog.Service
	Destinations *destinations.Service
	Reads        *reads.Reader
	DeadLetters  *reads.DeadLetters
	EventTarget  *delivery.Target // of operator events, or nil
	Monitor      *messages.Monitor
	Budgets      *budget.Ledger
	Refusals     *Refusals
	Callbacks    CallbackIntake
	Egress       Egress
	Scripts      *transform.Transformer

	// Covers reports whether an account may send to a host.
	Covers func(a account.ID, host string) bool

	// Trusted reports whether an account's sends may have credentials in their headers.
	Trusted func(account.ID) bool

	// MaxStreamTime is the timeout of a stream, unless its send has named one.
	MaxStreamTime time.Duration

	Schedule  Schedule // of messages
	Scheduler scheduler.Options
}
