package source

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/search"
)

// The bounds of a batch. The request that crosses maxBatchBytes is its last.
const (
	maxBatch      = 1000
	maxBatchBytes = 8 << 20
)

// An item is one request of a source.
type item struct {
	position uint64 // a row's id, or a message's sequence number
	key, app string
	request  []byte // nil if it is too large to be read
	size     int    // of the request
	age      time.Duration
	storedAt time.Time // by its source's clock; a row has it only in a scan
	receipt  []byte
	flaw     error // why its envelope cannot be read, or nil

	traceparent string // not validated

	outcome outcome
	reason  string // unless it is accepted
}

type outcome uint8

const (
	left     outcome = iota // it stays at the source for a later batch
	accepted                // also as a duplicate
	refused                 // it can never be accepted as it is
)

// A driver is a kind of source with its settings.
type driver interface {
	// open connects. It reads the files with credentials each time, so that they can be replaced.
	open(context.Context, *intake) (reader, error)
	// withRefusals calls fn with the store of the source's refused requests.
	withRefusals(ctx context.Context, in *intake, fn func(refusals) error) error
}

// A reader is a connection to a source. After an error it must be closed.
type reader interface {
	// remove removes the requests with these receipts, if the source still has them.
	remove(ctx context.Context, receipts [][]byte) error
	// read returns the oldest requests without waiting for any. more means that there may be others.
	read(ctx context.Context, limit int) (batch []item, more bool, err error)
	// settle follows each read. It returns when the source has confirmed the removal of the accepted items.
	settle(ctx context.Context, batch []item) error
	// count returns the numbers of waiting and of refused requests. changed means that another
	// connection has retried or purged some.
	count(ctx context.Context, changed bool) (pending, refused int64, err error)
	close()
}

// An announcer is a reader whose source tells it of a new request.
type announcer interface {
	// await waits at most so long for a request, which the next read returns. A stop must let it finish.
	await(context.Context, time.Duration) (arrived bool, err error)
}

// An obstructed is a reader that can have requests which it may not read yet.
type obstructed interface {
	// obstacle returns the reason and the age of the wait, or nil.
	obstacle() *item
}

// An inspector is a reader whose count also looks for trouble that does not stop it.
type inspector interface{ findings() []finding }

// refusals are the refused requests of one source.
type refusals interface {
	// list returns up to limit of them, in order and after a position.
	list(ctx context.Context, after uint64, limit int) ([]Refusal, error)
	// scan visits at least the requests that have one of the terms as a mark, with their reasons. It
	// includes the waiting ones if it can; waiting is their last known number. visit reports whether a
	// request matches. unread describes the requests that were left out, if any.
	scan(ctx context.Context, terms search.Terms, waiting int64, visit func(*item) bool) (unread string, err error)
	// retry offers all to the intake again, and purge deletes all. Both return their number.
	retry(context.Context) (int64, error)
	purge(context.Context) (int64, error)
}

// A Refusal describes a refused request, without its content.
type Refusal struct {
	Position        uint64
	Key, App, Error string
	Bytes           int
	CreatedAt       time.Time
}
