// Package search defines the queries and the results of a search. The engine's package finder
// implements the search. The API adds the requests that are still in a source, such as an outbox table.
package search

import (
	"slices"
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
	SourceRequest // refused or waiting
)

// KindNames has the API's name for each kind.
var KindNames = []string{"account", "application", "message", "delivery", "endpoint", "destination", "queue", "schedule", "event_type", "job", "key", "source_request"}

func (k Kind) String() string { return KindNames[k] }

// A Query is a search.
type Query struct {
	Text    string // as the user typed or pasted it
	Account uint64 // 0 for all accounts
	App     string // if not empty, the id or uid of the only application to search; needs Account
	Limit   int
	Hidden  []Kind // the kinds to leave out

	HidesURLs bool // only a whole secret of a URL matches, or its mask; see weburl.HideUnknown

	Before  [16]byte // if not zero, a Result.Next: the deliveries from this id on are left out
	Sourced []uint64 // the accounts that have a source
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
	Provider  string // of an application that is an inbox
	CreatedAt time.Time
	Request   *Request
}

// A Request describes a SourceRequest.
type Request struct {
	Source, Key, App string
	Error            string // empty while it waits
}

// An Owner is an account or an application.
type Owner struct{ ID, UID, Name string }

// A Result is the outcome of a search.
type Result struct {
	Hits     []Hit // the best first
	More     bool  // there are more hits than the limit
	Complete bool  // no bound or failure has ended the search early

	// Searched and NotSearched name the places where it has looked and could not look, for a person.
	Searched, NotSearched []string

	Next  [16]byte // if older deliveries are left, the Query.Before that continues with them
	Terms Terms    // of the text
}

// Merge adds the result of another place, and keeps up to limit hits.
func (r *Result) Merge(other Result, limit int) {
	firstPartial := slices.IndexFunc(r.Hits, func(h Hit) bool { return !h.Exact })
	if firstPartial < 0 {
		firstPartial = len(r.Hits)
	}
	for _, h := range other.Hits {
		if h.Exact {
			r.Hits, firstPartial = slices.Insert(r.Hits, firstPartial, h), firstPartial+1
		} else {
			r.Hits = append(r.Hits, h)
		}
	}
	r.More, r.Complete = r.More || other.More || len(r.Hits) > limit, r.Complete && other.Complete
	r.Hits = r.Hits[:min(len(r.Hits), limit)]
	r.Searched, r.NotSearched = append(r.Searched, other.Searched...), append(r.NotSearched, other.NotSearched...)
}
