package audit

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
)

// An Actor is the credential and the request that made a change.
type Actor struct {
	Type ActorType
	ID   string // of a key or token
	Name string // of a key, as it was at the time

	RequestID string
	Address   string // of the client's connection; empty if unknown
}

// An ActorType is a kind of credential. The names are stored.
type ActorType string

// The types of actor.
const (
	Server        ActorType = "server" // also a program that embeds the engine
	Anonymous     ActorType = "anonymous"
	AdminToken    ActorType = "admin_token"
	OperatorToken ActorType = "operator_token"
	APIKey        ActorType = "api_key"
	OrgToken      ActorType = "org_token"
	PortalToken   ActorType = "portal_token"
)

// TokenID returns the id of a JWT, which links its issue to its uses and does not reveal it.
func TokenID(token []byte) string {
	sum := sha256.Sum256(token)
	return "tok_" + hex.EncodeToString(sum[:8])
}

// ActorKey is the key under which a context has an Actor.
type ActorKey struct{}

// WithActor returns a context whose changes are attributed to a.
func WithActor(ctx context.Context, a Actor) context.Context {
	return context.WithValue(ctx, ActorKey{}, a)
}

// ActorOf returns a context's actor. If it has none, that is the server, and given is false.
func ActorOf(ctx context.Context) (a Actor, given bool) {
	if a, given = ctx.Value(ActorKey{}).(Actor); !given {
		a.Type = Server
	}
	return a, given
}
