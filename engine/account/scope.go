package account

import "time"

// A Scope is what a key may do. The engine stores it, and package api enforces it.
type Scope uint8

// The scopes. Their numbers are stored.
const (
	ScopeFull    Scope = iota // everything in the account
	ScopeSend                 // sends and messages
	ScopeRead                 // reads, without secrets and credentials
	ScopeSupport              // reads, replays and resends
	ScopeBackup               // backups; only for an operator token
)

var scopeNames = [...]string{"full", "send", "read", "support", "backup"}

// String returns the scope's name in the API, such as "read".
func (s Scope) String() string {
	if int(s) >= len(scopeNames) {
		return "unknown"
	}
	return scopeNames[s]
}

// KeyOptions name and restrict a key. The zero value is a key that may do everything for ever.
type KeyOptions struct {
	Name       string
	Scope      Scope
	NoPayloads bool      // barred from payloads and from receivers' responses
	ExpiresAt  time.Time // zero: never; whole milliseconds
}

// Restricted reports whether the key is limited in scope, payloads or time.
func (o *KeyOptions) Restricted() bool {
	return o.Scope != ScopeFull || o.NoPayloads || !o.ExpiresAt.IsZero()
}

// IsPlain reports whether the key has neither a name nor a restriction, so that every release can
// read it.
func (o *KeyOptions) IsPlain() bool { return o.Name == "" && !o.Restricted() }
