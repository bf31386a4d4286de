// Package dryrun marks a context, so that a change to applications, endpoints or event types passes
// all its checks and is then not stored.
package dryrun

import "context"

// A Run describes the objects that earlier requests of a dry run would have stored.
type Run struct {
	AssumesApp bool // the request's application exists
	Endpoints  int  // were added to it
}

type key struct{}

// With returns a context for a dry run.
func With(ctx context.Context, r Run) context.Context { return context.WithValue(ctx, key{}, r) }

// Of returns the dry run of ctx, and false if it has none.
func Of(ctx context.Context) (Run, bool) {
	r, ok := ctx.Value(key{}).(Run)
	return r, ok
}
