// Package private lets the API and the program reach services of the engine that no release promises.
//
// They cannot import engine/internal, and a name that package engine exports is for ever. So a
// function of the engine that takes a [Key] can be called only within this module, and may change.
// The values of its services are declared in this folder, apart from the code that computes them.
package private

import (
	"github.com/harepost/harepost/internal/audit"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/customer"
	"github.com/harepost/harepost/internal/lineage"
	"github.com/harepost/harepost/internal/search"
)

// A Key proves that a caller is in this module. Its field keeps others from passing a struct{}.
type Key struct{ _ struct{} }

// Services are the private services of an engine.
type Services struct {
	Audit      audit.Trail
	Conditions *condition.Board
	Customers  customer.Service
	Search     search.Finder
	Lineage    lineage.Keeper
	Feed       lineage.Feed

	// AwaitViews returns when every view shows what any view showed before the call. A commit
	// reaches the views one after another, and the conditions in the metrics follow periodically.
	// It is for tests, and must not run concurrently with the engine's Close.
	AwaitViews func()
}

// Of returns the services of an engine.
func Of(engine interface{ Private(Key) *Services }) *Services { return engine.Private(Key{}) }
