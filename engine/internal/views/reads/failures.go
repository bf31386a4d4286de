package reads

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
)

// Bounds of one FailurePage.
const (
	maxFailureGroups = 200
	failureChunk     = 2000 // deliveries read at a time
	maxFailureChunks = 5
	failureTime      = 40 * time.Millisecond // no further chunk is read after this
)

// A FailureGroup counts the deliveries to one destination whose last attempts failed alike.
type FailureGroup struct {
	Account        account.ID
	Destination    string
	Cause          string
	ResponseStatus int // 0: no response

	DeadLetters, Retrying       int
	FirstFailedAt, LastFailedAt time.Time // range of the deliveries' last attempts

	// The group's newest delivery.
	ExampleID                   delivery.ID
	ExampleTarget, ExampleError string
	App, Endpoint               [20]byte // zero for a send
}

// A FailurePage groups a bounded number of failed deliveries. A group can recur on later pages.
type FailurePage struct {
	Groups []FailureGroup // the largest first
	Next   delivery.ID    // the cursor for older deliveries; zero on the last page
}

// Failures groups an account's retrying deliveries and dead letters by destination, cause and
// response status. Like List, it examines a bounded number, starting after the given id.
func (r *Reader) Failures(a account.ID, f delivery.Filter, after delivery.ID) (FailurePage, error) {
	f.Failed = true
	g := grouper{index: make(map[failureKey]int)}
	began := r.core.Now()
	for range maxFailureChunks {
		page, err := r.List(a, f, after, failureChunk)
		if err != nil {
			return FailurePage{}, err
		}
		for i := range page.Deliveries {
			if !g.add(&page.Deliveries[i]) {
				return g.page(after), nil
			}
			after = page.Deliveries[i].ID
		}
		if after = page.Next; after.IsZero() || r.core.Now().Sub(began) > failureTime {
			break
		}
	}
	return g.page(after), nil
}

type failureKey struct {
	account            account.ID
	destination, cause string
	status             int
}

// A grouper builds a FailurePage.
type grouper struct {
	groups []FailureGroup
	index  map[failureKey]int // into groups
}

// add counts a delivery. It returns false if that would need too many groups.
func (g *grouper) add(d *delivery.Delivery) bool {
	key := failureKey{account.ID(d.Account), d.Destination(), d.Cause(), d.LastStatus}
	if key.cause == "" {
		return true // replayed without having failed
	}
	last := &d.Attempts[len(d.Attempts)-1]
	i, ok := g.index[key]
	if !ok {
		if i = len(g.groups); i == maxFailureGroups {
			return false
		}
		key.cause = strings.Clone(key.cause) // the strings of d would keep its whole row alive
		g.index[key] = i
		g.groups = append(g.groups, FailureGroup{
			Account: key.account, App: d.Message.App, Endpoint: d.Message.Endpoint,
			Destination: key.destination, Cause: key.cause, ResponseStatus: key.status,
			FirstFailedAt: last.CreatedAt,
			ExampleID:     d.ID, ExampleTarget: strings.Clone(d.Target), ExampleError: strings.Clone(last.Error),
		})
	}
	group := &g.groups[i]
	if d.Status.Dead() {
		group.DeadLetters++
	} else {
		group.Retrying++
	}
	if last.CreatedAt.Before(group.FirstFailedAt) {
		group.FirstFailedAt = last.CreatedAt
	}
	if last.CreatedAt.After(group.LastFailedAt) {
		group.LastFailedAt = last.CreatedAt
	}
	return true
}

func (g *grouper) page(next delivery.ID) FailurePage {
	slices.SortStableFunc(g.groups, func(x, y FailureGroup) int {
		return cmp.Compare(y.DeadLetters+y.Retrying, x.DeadLetters+x.Retrying)
	})
	return FailurePage{Groups: g.groups, Next: next}
}
