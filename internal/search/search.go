// Package search defines what a search asks for and what it finds. The engine's package finder
// implements it.
package search

import (
	"context"
	"time"
)

// The limits of a search's text.
const (
	MaxTextBytes = 2048
	MaxWords     = 16
)

// A Kind is a kind of object. Hits that match equally well are listed in the order of their kinds.
type Kind uint8

// The kinds.
const (
	Account Kind = iota
	Application
	Message
	Delivery
	Endpoint
	Destination
	Queue
	Schedule
	EventType
	Job
	Key
)

// KindNames has the API's name for each kind.
var KindNames = []string{"account", "application", "message", "delivery", "endpoint", "destination", "queue", "schedule", "event_type", "job", "key"}

func (k Kind) String() string { return KindNames[k] }

// A Query is a search.
type Query struct {
	Text    string // as the user typed or pasted it
	Account uint64 // 0 for all accounts
	App     string // if not empty, the id or uid of the only application to search; needs Account
	Limit   int
	Hidden  []Kind // the kinds to leave out
}

// A Hit is an object that matches a search.
type Hit struct {
	Kind  Kind
	ID    string
	Title string
	Match string // the field that matches, such as "uid"
	Exact bool   // the text names the object, rather than a part of a field

	Account     Owner
	Application Owner // zero if the object belongs to none

	// Set if the kind has them.
	UID       string
	URL       string // without user name and password
	EventType string
	CreatedAt time.Time
}

// An Owner is an account or an application.
type Owner struct{ ID, UID, Name string }

// A Result is the outcome of a search.
type Result struct {
	Hits     []Hit // the best first
	More     bool  // there are more hits than the limit
	Complete bool  // no bound has ended the search early
}

// A Finder searches. An unknown Query.App is an error.
type Finder interface {
	Find(context.Context, Query) (Result, error)
}

// FinderOf returns the Finder of an *engine.Engine. Package engine sets it, so that it need not
// export these types.
var FinderOf func(engine any) Finder
