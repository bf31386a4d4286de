package catalog

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/objects/vault"
)

// Options configure a Service. All fields are required.
type Options struct {
	EndpointsPerApp int
	Ed25519         bool          // the kind of generated secrets
	RetainDeleted   time.Duration // how long a deleted endpoint stays readable
	RestrictAll     bool          // see Service.IsRestricted

	NewID  func() fanout.ID                     // returns ascending ids
	Covers func(a account.ID, host string) bool // reports whether the account may send to host

	Budgets *budget.Ledger // pays for the changes of customers

	// CreateAccount creates the trusted account of an organization.
	CreateAccount func(ctx context.Context, term uint64, a account.ID, name string) error

	// AppDeleted, if not nil, is called when an application may have been deleted. It must not block.
	AppDeleted func(account.ID)

	// EndpointDeleted, if not nil, is called when an endpoint may have been deleted. It must not block.
	EndpointDeleted func(a account.ID, app, endpoint fanout.ID)

	// SubscriptionChanged, if not nil, is called when an endpoint has got other event types or channels.
	SubscriptionChanged func(ctx context.Context, a account.ID, app, endpoint fanout.ID)

	// EndpointMoved, if not nil, is called when an endpoint has got another URL.
	EndpointMoved func(a account.ID, endpoint fanout.ID)
}

// A Service is the catalog of all accounts. It is safe for concurrent use.
type Service struct {
	*store
	apps
	endpoints
	eventTypes
	orgs
	blobs
}

// New returns a Service.
func New(c *core.Core, v *vault.Vault, o Options) *Service {
	st := &store{core: c, vault: v, opts: o, maxAccounts: maxAccounts}
	st.views.generationBytes = viewGenerationBytes
	st.unpacked.generationBytes = unpackedGenerationBytes
	st.appIDs.generationBytes = lookupGenerationBytes
	st.lookups.generationBytes = lookupGenerationBytes
	st.shared.generationBytes = lookupGenerationBytes
	return &Service{st, apps{st}, endpoints{store: st}, eventTypes{st}, orgs{st}, blobs{st}}
}
