// Package private gives the API and the harepost command access to engine services that are not part of
// the engine's stable public API.
//
// These callers cannot import engine/internal, and every name that package engine exports must
// otherwise stay compatible in all later releases. So the engine offers such services through functions
// that take a [Key]. Only code in this module can create a Key, and therefore these functions may
// change between releases. The types that the services use are declared in packages under the top-level
// folder internal, separately from the code that implements the services.
package private

import (
	"context"

	"github.com/harepost/harepost/internal/audit"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/customer"
	"github.com/harepost/harepost/internal/lineage"
	"github.com/harepost/harepost/internal/search"
)

// A Key proves that a caller is in this module. Its field keeps others from passing a struct{}.
type Key struct{ _ struct{} }

// Services are the private services whose types other packages must name. Package
// engine/internal/services has the whole list.
type Services struct {
	Audit      audit.Trail
	Conditions *condition.Board
	Customers  customer.Service
	Search     search.Finder
	Lineage    lineage.Store
	Feed       lineage.Feed

	// WhyBlocked returns why the address guard would refuse requests to a URL, with the remedy, or "".
	// The text is for the account, and not for its customers.
	WhyBlocked func(context.Context, StoredURL) string

	// AwaitViews returns when every view shows what any view showed before the call. A commit
	// reaches the views one after another, and the conditions in the metrics follow periodically.
	// It is for tests, and must not run concurrently with the engine's Close.
	AwaitViews func()
}

// A StoredURL is a URL that the server is to call later.
type StoredURL struct {
	Account    uint64
	Host       string
	Port       uint16
	Restricted bool // see transport.Request
	LooksUp    bool // wait briefly for DNS; otherwise a name that is not cached passes
}

// Of returns the services of an engine.
func Of[S any](engine interface{ Private(Key) S }) S { return engine.Private(Key{}) }
