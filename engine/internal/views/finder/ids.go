package finder

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/accounts"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/search"
)

var byID = match{exact, "id"}

// maxIDs is the number of ids that one search looks up.
const maxIDs = 4

// findIDs looks up the ids in the text, and reports whether they end the search. Beside other
// words, an application's id only names the customer. Beside other ids, so does an account's.
func (r *run) findIDs() (done bool) {
	var found []hit
	ids := 0
	for _, id := range r.text.ids() {
		kind, lookUp := r.lookupOf(id)
		if lookUp == nil {
			continue
		}
		ids++
		if ids > maxIDs {
			r.incomplete = true
			break
		}
		r.eachAccount(kind, func(a account.ID) {
			if h, ok := lookUp(a); ok && r.covers(h.app) {
				found = append(found, h)
			}
		})
	}
	for _, owner := range [...]search.Kind{search.Account, search.Application} {
		if slices.ContainsFunc(found, func(h hit) bool { return h.Kind > owner }) {
			found = slices.DeleteFunc(found, func(h hit) bool { return h.Kind == owner })
		}
	}
	for _, h := range found {
		if h.Kind == search.Application && len(r.text.words) > 1 {
			r.noteCustomer(customer{h.account, h.app, wholePoints})
		} else {
			r.hits.add(byID, h)
		}
	}
	return r.hits.hasExact()
}

// lookupOf returns the function that finds an id in an account, or nil if text is no id.
func (r *run) lookupOf(text string) (search.Kind, func(account.ID) (hit, bool)) {
	lower := strings.ToLower(text) // for the ids in base 32
	if id, ok := fanout.AppPrefix.Parse(text); ok {
		return search.Application, func(a account.ID) (hit, bool) {
			app, ok := r.loadApp(a, id)
			return appHit(a, &app), ok
		}
	}
	if id, ok := fanout.EndpointPrefix.Parse(text); ok {
		return search.Endpoint, func(a account.ID) (hit, bool) {
			return r.endpoint(a, r.idUnder(a, record.EndpointApp.Key(id)), id)
		}
	}
	if id, ok := fanout.MessagePrefix.Parse(text); ok {
		short, isOurs := id.Short()
		return search.Message, func(a account.ID) (hit, bool) {
			m, err := r.state.History().Message(a, short)
			return messageHit(&m), r.found(err) && isOurs
		}
	}
	if id, ok := fanout.TaskPrefix.Parse(text); ok {
		short, _ := id.Short()
		return search.Job, func(a account.ID) (hit, bool) {
			j, ok := r.state.Job(a, job.ID(binary.BigEndian.Uint64(short[8:])))
			return jobHit(&j), ok && j.Kind.OfMessages() && fanout.TaskID(j.CreatedAt, uint64(j.ID)) == id
		}
	}
	if id, err := job.ParseID(lower); err == nil {
		return search.Job, func(a account.ID) (hit, bool) {
			j, ok := r.state.Job(a, id)
			return jobHit(&j), ok
		}
	}
	if id, err := delivery.ParseID(lower); err == nil {
		return search.Delivery, func(a account.ID) (hit, bool) { return r.delivery(a, id) }
	}
	if id, err := account.ParseKeyID(lower); err == nil {
		return search.Key, func(a account.ID) (hit, bool) {
			k, ok := r.state.Directory().Key(a, id)
			return keyHit(&k), ok && accounts.IsAPIKey(k)
		}
	}
	if id, err := account.ParseID(lower); err == nil {
		// An account is found even beyond the bound on accounts; the ranking drops the repeats.
		return search.Account, func(a account.ID) (hit, bool) {
			owner, ok := r.state.Directory().Account(id)
			return accountHit(&owner), ok && (a == id || r.query.Account == 0)
		}
	}
	return 0, nil
}

func (r *run) delivery(a account.ID, id delivery.ID) (hit, bool) {
	var rec delivery.Record
	stored, err := r.state.Find(a, id)
	if !r.found(err) || !r.check(stored.Row.DecodeRecord(&rec)) {
		return hit{}, false
	}
	return deliveryHit(&rec), true
}

func (r *run) endpoint(a account.ID, app, id fanout.ID) (hit, bool) {
	ep, ok := load(r, a, record.Endpoint, record.Endpoint.Key(app, id))
	return endpointHit(a, &ep), ok
}
