package finder

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/keylock"
	"github.com/harepost/harepost/internal/panics"
)

// A budget is the work that a search may still do.
type budget struct {
	accounts int // whose contents are searched
	rows     int // endpoints; or applications, event types and destinations
	history  state.HistoryBudget
	pages    int // of deliveries
}

// fullBudget covers 100,000 applications, each with an endpoint that is being sent to, more than twice.
var fullBudget = budget{accounts: 2000, rows: 500_000, pages: 25, history: state.HistoryBudget{Seeks: 20_000, TagSeeks: 3000, Rows: 50_000}}

// A Service finds objects by an id, a name or a key. It is safe for concurrent use.
type Service struct {
	core      *core.Core
	laneNames func(account.ID) iter.Seq[lane.Name]
	keyWindow time.Duration
	budget    budget

	running keylock.Locks[uint64] // an account's searches take turns
}

// New returns a Service. laneNames yields the names of an account's destinations, and keyWindow is how
// long idempotency hashes are kept.
func New(c *core.Core, laneNames func(account.ID) iter.Seq[lane.Name], keyWindow time.Duration) *Service {
	return &Service{core: c, laneNames: laneNames, keyWindow: keyWindow, budget: fullBudget}
}

// Find searches. An unknown Query.App is an error.
func (s *Service) Find(ctx context.Context, q search.Query) (result search.Result, err error) {
	if err := s.running.Lock(ctx, q.Account); err != nil {
		return result, core.WaitError(err)
	}
	defer s.running.Unlock(q.Account)
	err = s.core.Read(func(st *state.State) error {
		r := s.newRun(st, q)
		result, err = r.find()
		return err
	})
	return result, err
}

// A run is a search in one goroutine. It keeps its first error and then finds nothing.
type run struct {
	*Service
	state *state.State
	query search.Query
	text  text
	left  budget

	accounts []account.ID
	app      fanout.ID // the only one to search, or zero

	hits       ranking
	customers  []customer // those that the words name best, the best first
	incomplete bool
	result     search.Result // what is known of it so far
	err        error
}

func (s *Service) newRun(st *state.State, q search.Query) *run {
	return &run{Service: s, state: st, query: q, text: parse(q.Text), left: s.budget, hits: ranking{limit: q.Limit}}
}

func (r *run) find() (search.Result, error) {
	r.chooseScope()
	r.result = search.Result{Searched: []string{"ids"}, Terms: r.text.terms()}
	if !r.findIDs() && len(r.text.words) > 0 {
		// The endpoints take as long as all the rest, so a second run scans them meanwhile.
		second := r.newRun(r.state, r.query)
		second.accounts, second.app = r.accounts, r.app
		var done panics.Group
		done.Go(func() { second.eachAccount(search.Endpoint, second.findEndpoints) })
		done.Go(r.findOthers) // a panic on this goroutine would end the read before the second run
		done.Wait()
		r.merge(second)
		r.findByMarks()
	}
	result := r.result
	result.Hits, result.More, result.Complete = r.withOwners(), r.hits.more, !r.incomplete && result.Next == [16]byte{}
	if r.incomplete {
		result.NotSearched = append(result.NotSearched, "some objects, because there are too many: search one account or application")
	}
	return result, r.err
}

// noteSearched names a place where the search has looked.
func (r *run) noteSearched(place string) { r.result.Searched = append(r.result.Searched, place) }

func (r *run) findOthers() {
	if slices.ContainsFunc(namedKinds, r.wants) {
		r.noteSearched("uids, names, URLs and hosts")
	}
	r.findAccounts()
	if r.wants(search.Application) {
		r.eachAccount(search.Application, r.findApps)
	} else if len(r.text.words) > 1 { // for the customers that they name
		r.eachAccount(search.Message, r.findApps)
	}
	if r.wants(search.Message) {
		r.noteSearched("the event ids and tags of messages")
		r.findMessages()
	}
	if r.app.IsZero() {
		r.eachAccount(search.EventType, r.findEventTypes)
		r.eachAccount(search.Schedule, r.findSchedules)
		r.eachAccount(search.Key, r.findKeys)
		r.eachAccount(search.Destination, r.findDestinations)
		r.eachAccount(search.Queue, r.findQueues)
	}
}

func (r *run) merge(other *run) {
	for _, h := range other.hits.list {
		r.hits.add(match{h.rank, h.Match}, h)
	}
	r.hits.more, r.incomplete = r.hits.more || other.hits.more, r.incomplete || other.incomplete
	r.check(other.err)
}

// chooseScope sets the accounts and the application to search.
func (r *run) chooseScope() {
	a := account.ID(r.query.Account)
	r.accounts = []account.ID{a}
	if a == 0 {
		r.accounts = r.state.Directory().Accounts()
	}
	if len(r.accounts) > r.left.accounts {
		r.accounts, r.incomplete = r.accounts[:r.left.accounts], true
	}
	if ref := r.query.App; ref != "" {
		id, isID := fanout.AppPrefix.Parse(ref)
		if !isID {
			id = r.idUnder(a, record.AppUID.Named(ref))
		}
		if _, found := r.loadApp(a, id); !found {
			r.check(fmt.Errorf("application %q: %w", ref, fanout.ErrNotFound))
		}
		r.app = id
	}
}

// wants reports whether the search continues, and may return objects of a kind.
func (r *run) wants(k search.Kind) bool { return r.err == nil && !slices.Contains(r.query.Hidden, k) }

// covers reports whether the search includes an application. Zero stands for none.
func (r *run) covers(app fanout.ID) bool { return r.app.IsZero() || r.app == app }

func (r *run) eachAccount(k search.Kind, find func(account.ID)) {
	for _, a := range r.accounts {
		if r.wants(k) {
			find(a)
		}
	}
}

// check keeps an error, and reports whether there is none so far.
func (r *run) check(err error) bool {
	if r.err == nil {
		r.err = err
	}
	return r.err == nil
}

// found is check for a lookup, which may find nothing.
func (r *run) found(err error) bool {
	return !errors.Is(err, fanout.ErrNotFound) && !errors.Is(err, state.ErrNotFound) && r.check(err)
}

// idUnder returns the id in the record of an index, or zero.
func (r *run) idUnder(a account.ID, key []byte) (id fanout.ID) {
	value, err := r.state.Records().Get(a, key)
	if r.check(err) && value != nil {
		id, err = record.DecodeID(value)
		r.check(err)
	}
	return id
}

// load returns an object without its encrypted fields.
func load[T any](r *run, a account.ID, kind *record.Kind[T], key []byte) (v T, found bool) {
	value, err := r.state.Records().Get(a, key)
	if !r.check(err) || value == nil {
		return v, false
	}
	v, err = kind.Decode(value, nil)
	return v, r.check(err)
}

// loadApp finds neither a deleted application nor the hidden one.
func (r *run) loadApp(a account.ID, id fanout.ID) (fanout.App, bool) {
	return load(r, a, record.App, record.App.Key(id))
}

// withOwners returns the hits with the names of their accounts and applications.
func (r *run) withOwners() (hits []search.Hit) {
	for _, h := range r.hits.list {
		owner, exists := r.state.Directory().Account(h.account)
		if !exists {
			continue
		}
		h.Exact, h.Account = h.rank == exact, search.Owner{ID: owner.ID.String(), Name: owner.Name}
		if !h.app.IsZero() {
			if app, exists := r.loadApp(h.account, h.app); exists {
				h.Application = search.Owner{ID: fanout.AppPrefix.Format(app.ID), UID: app.UID, Name: app.Name}
			} else if h.Kind != search.Delivery && h.Kind != search.Job { // these have pages without it
				continue
			}
		}
		hits = append(hits, h.Hit)
	}
	return hits
}
