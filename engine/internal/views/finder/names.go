package finder

import (
	"math"
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/accounts"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/internal/weburl"
)

// namedKinds are the kinds of objects that have names.
var namedKinds = []search.Kind{
	search.Account, search.Application, search.Endpoint, search.Destination, search.Queue, search.Schedule, search.EventType, search.Key,
}

// rowBytes is the size for which a record counts as one more row.
const rowBytes = 512

// spend takes a row of the given size from the budget, and reports whether there was one.
func (r *run) spend(bytes int) bool {
	r.incomplete = r.incomplete || r.left.rows <= 0
	ok := r.left.rows > 0
	r.left.rows -= 1 + bytes/rowBytes
	return ok
}

// scan calls visit with the records of a kind, in the search's application if it has one. The key
// and the value are valid only during the call.
func (r *run) scan(a account.ID, kind record.Prefix, visit func(key, value []byte) error) {
	lower, upper := kind.Range()
	if !r.app.IsZero() {
		lower, upper = kind.Range(r.app)
	}
	r.check(r.state.Records().Visit(a, lower, upper, false, func(key, value []byte) (bool, error) {
		if !r.spend(len(value)) {
			return false, nil
		}
		return true, visit(key, value)
	}))
}

func (r *run) findAccounts() {
	if !r.wants(search.Account) || !r.app.IsZero() {
		return
	}
	directory := r.state.Directory()
	var all []account.Account
	if r.query.Account == 0 {
		all, _ = directory.AccountsAfter(0, math.MaxInt)
	} else if a, ok := directory.Account(account.ID(r.query.Account)); ok {
		all = append(all, a)
	}
	for i := range all {
		if m := r.text.match(field{"name", all[i].Name}); r.hits.admits(m, search.Account) {
			r.hits.add(m, accountHit(&all[i]))
		}
	}
}

// findApps also notes the customers that a text of several words names.
func (r *run) findApps(a account.ID) {
	offer := func(id fanout.ID, uid, name string) {
		m := r.text.match(field{"uid", uid}, field{"name", name})
		if len(r.text.words) > 1 {
			r.noteCustomer(customer{a, id, r.text.score(-1)})
		}
		if m.rank != noMatch {
			r.addApp(m, a, id)
		}
	}
	// A uid is found even beyond the scan's bound.
	for _, w := range r.text.words {
		if id := r.idUnder(a, record.AppUID.Named(w.forms[0])); !id.IsZero() && r.covers(id) {
			offer(id, w.forms[0], "")
		}
	}
	r.scan(a, record.App.Prefix, func(_, value []byte) error {
		var app fanout.App
		err := record.DecodeAppNames(value, &app)
		offer(app.ID, app.UID, app.Name)
		return err
	})
}

func (r *run) addApp(m match, a account.ID, id fanout.ID) {
	if !r.wants(search.Application) || r.hits.hasApp(a, id) || !r.hits.admits(m, search.Application) {
		return
	}
	if app, ok := r.loadApp(a, id); ok {
		r.hits.add(m, appHit(a, &app))
	}
}

func (r *run) findEndpoints(a account.ID) {
	hidden, _ := load(r, a, record.OperationalApp, record.OperationalApp.Key())
	r.scan(a, record.Endpoint.Prefix, func(_, value []byte) error {
		var ep fanout.Endpoint
		if err := record.DecodeEndpointNames(value, &ep); err != nil || ep.App == hidden.ID {
			return err
		}
		target := targetOf(&ep)
		m := r.text.matchTarget(target.Host, target.Port, field{"url", r.searchable(target.URL)}, field{"uid", ep.UID}, field{"description", ep.Description})
		if m.rank == exact && m.field == "description" { // it is no name
			m.rank = begins
		}
		if r.hits.admits(m, search.Endpoint) {
			if h, ok := r.endpoint(a, ep.App, ep.ID); ok {
				r.hits.add(m, h)
			}
		}
		return nil
	})
}

// searchable returns a URL without the secrets that the search must not reveal.
func (r *run) searchable(url string) string {
	if r.query.HidesURLs {
		return weburl.HideUnknown(url, r.text.typed)
	}
	return url
}

func (r *run) findEventTypes(a account.ID) {
	r.scan(a, record.EventType.Prefix, func(key, _ []byte) error {
		if m := r.text.match(field{"name", string(key[1:])}); r.hits.admits(m, search.EventType) {
			if t, ok := load(r, a, record.EventType, key); ok {
				r.hits.add(m, eventTypeHit(a, &t))
			}
		}
		return nil
	})
}

func (r *run) findSchedules(a account.ID) {
	r.scan(a, record.ScheduledSends.Prefix, func(key, value []byte) error {
		s, err := record.ScheduledSends.Decode(value, nil)
		m := r.text.matchTarget(s.Host, s.Port, field{"id", s.ID}, field{"url", r.searchable(s.URL)}, field{"description", s.Description})
		if m.rank == exact && m.field == "description" { // it is no name
			m.rank = begins
		}
		if err == nil && r.hits.admits(m, search.Schedule) {
			if kept, ok := load(r, a, record.ScheduledSends, key); ok {
				r.hits.add(m, scheduleHit(a, &kept))
			}
		}
		return err
	})
}

func (r *run) findKeys(a account.ID) {
	for _, k := range r.state.Directory().Keys(a) {
		if m := r.text.match(field{"name", k.Name}); accounts.IsAPIKey(k) && r.hits.admits(m, search.Key) {
			r.hits.add(m, keyHit(&k))
		}
	}
}

func (r *run) findQueues(a account.ID) {
	if r.incomplete && r.left.rows <= 0 {
		return
	}
	r.check(r.state.Queues().Each(a, func(_ account.ID, q lane.Queue) {
		if m := r.text.match(field{"name", q.Name}); r.spend(0) && r.hits.admits(m, search.Queue) {
			r.hits.add(m, hit{account: a, Hit: search.Hit{Kind: search.Queue, ID: q.Name, Title: q.Name, CreatedAt: q.CreatedAt}})
		}
	}))
}

// findDestinations leaves out the destinations of endpoints, which are found as endpoints.
func (r *run) findDestinations(a account.ID) {
	for name := range r.laneNames(a) {
		if !r.spend(0) {
			return
		}
		var m match
		switch {
		case name.Kind == lane.Host:
			m = r.text.matchTarget(name.Host(), name.Port(), field{"host", name.Text})
		case isEndpointID(name.Text):
			continue
		default:
			m = r.text.match(field{"name", name.Text}, field{"name", name.String()})
		}
		if r.hits.admits(m, search.Destination) {
			r.hits.add(m, destinationHit(a, name))
		}
	}
}

func isEndpointID(text string) bool {
	return len(text) == endpointIDChars && strings.HasPrefix(text, string(fanout.EndpointPrefix))
}

var endpointIDChars = len(fanout.EndpointPrefix.Format(fanout.ID{}))
