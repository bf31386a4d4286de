package fanout

import "time"

// A Cursor selects one page of a list. K is the list's sort key: an ID, or an event type's name.
type Cursor[K comparable] struct {
	From       K    // the page excludes this key; zero for the first page
	Back       bool // return the page before From, still in the list's order
	Descending bool // the list's order; messages and attempts are always descending
	Limit      int
}

// A Page is one page of a list.
type Page[T any] struct {
	Items []T
	Done  bool // no more items follow in the cursor's direction
}

// A Filter selects messages or attempts. A zero field selects all.
type Filter struct {
	After       time.Time // inclusive
	Before      time.Time // exclusive
	EventTypes  []string
	Channel     string
	Tag         string
	Endpoint    ID
	Status      *Status
	StatusClass *int // 0 for no response, or 100, 200, 300, 400, 500
	WithContent bool // read payloads or responses too
}
