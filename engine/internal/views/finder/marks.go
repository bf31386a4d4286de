package finder

import (
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
)

// findByMarks takes the text for a mark of a request. Both steps are costly, so an exact hit skips them.
func (r *run) findByMarks() {
	mayBeKey := !r.hits.hasExact() && (len(r.hits.list) == 0 || len(r.text.words) > 1) // a key is no part of a name
	if mayBeKey && r.wants(search.Message) && slices.ContainsFunc(r.accounts, r.hasSource) {
		place := "the keys of the messages that sources have sent within " + phrase.Duration(r.keyWindow)
		if len(r.text.words) > 1 {
			place += " to the named application"
		}
		r.noteSearched(place)
		r.eachAccount(search.Message, r.findSourceMessages)
	}
	if !r.hits.hasExact() && r.wants(search.Delivery) {
		r.findByIdempotencyKey()
		r.findDeliveries()
	}
}

func (r *run) hasSource(a account.ID) bool { return slices.Contains(r.query.Sourced, uint64(a)) }

// findSourceMessages looks up a single word in every application, and several in those that they name.
func (r *run) findSourceMessages(a account.ID) {
	if !r.hasSource(a) {
		return
	}
	var keys []string
	for _, t := range r.result.Terms {
		keys = append(keys, t.Text, strings.ToLower(t.Text)) // as PostgreSQL writes a UUID
	}
	keys = slices.Compact(keys)
	since, until := r.core.Clock.Span(r.keyWindow)
	lookUp := func(app *fanout.App) {
		for _, ref := range [...]string{fanout.AppPrefix.Format(app.ID), app.UID} {
			for i := 0; i < len(keys) && ref != "" && r.spend(0); i++ {
				id, used, err := r.state.IdempotentBetween(a, core.SourceHash(keys[i], ref), since, until)
				if !r.check(err) || !used {
					continue
				}
				if m, err := r.state.History().Message(a, id); r.found(err) && r.covers(m.App) {
					r.hits.add(match{exact, "source_key"}, messageHit(&m))
				}
			}
		}
	}
	if len(r.text.words) > 1 {
		for _, id := range r.customersOf(a) {
			if app, exists := r.loadApp(a, id); exists {
				lookUp(&app)
			}
		}
		return
	}
	r.scan(a, record.App.Prefix, func(_, value []byte) error {
		var app fanout.App
		err := record.DecodeAppNames(value, &app)
		lookUp(&app)
		return err
	})
}

// findByIdempotencyKey looks up each term in the index, which reaches further back than the scan. A search that
// continues a scan has had these hits.
func (r *run) findByIdempotencyKey() {
	from, hasBegun := r.state.KeysIndexedFrom()
	if !hasBegun || r.query.Before != [16]byte{} || !r.app.IsZero() {
		return
	}
	r.noteSearched("the index of idempotency keys")
	for _, t := range r.result.Terms {
		for _, key := range slices.Compact([]string{strings.ToUpper(t.Text), t.Text, strings.ToLower(t.Text)}) {
			r.eachAccount(search.Delivery, func(a account.ID) {
				if !r.spend(0) {
					return
				}
				page, err := r.state.List(a, &delivery.Filter{IdempotencyKey: key, Since: from.Time()}, delivery.ID{}, r.query.Limit+1)
				for i := 0; r.check(err) && i < len(page.Deliveries); i++ {
					r.offerDelivery(&page.Deliveries[i])
				}
			})
		}
	}
}

// pageDeliveries is the number of deliveries that the state examines for one page.
const pageDeliveries = 2000

// findDeliveries scans the deliveries, newest first, until it has more exact hits than the limit.
func (r *run) findDeliveries() {
	a, filter, before := account.ID(r.query.Account), delivery.Filter{App: r.app}, delivery.ID(r.query.Before)
	if a == 0 {
		a = account.All
	}
	if len(r.hits.list) > 0 && r.hits.list[0].rank <= partial { // the text is probably a name, whose search must stay fast
		r.left.pages /= 5
	}
	marked := state.ListOptions{Keep: func(d delivery.Delivery) bool {
		field, _ := r.matchMarks(&d)
		return field != ""
	}}
	exactHits := 0
	for more := true; more && r.left.pages > 0 && exactHits <= r.query.Limit; r.left.pages-- {
		page, err := r.state.ListWith(marked, a, &filter, before, pageDeliveries)
		for i := range page.Deliveries {
			if r.offerDelivery(&page.Deliveries[i]) {
				exactHits++
			}
		}
		before, more = page.Next, r.check(err) && !page.Next.IsZero()
	}
	place := "the idempotency keys, ordering keys, labels and trace ids of deliveries"
	if !before.IsZero() {
		at := before.Time().UTC().Format(time.RFC3339)
		place += " since " + at
		if exactHits <= r.query.Limit {
			r.result.Next, r.result.NotSearched = before, append(r.result.NotSearched, "the deliveries before "+at)
		}
	}
	r.noteSearched(place)
}

// matchMarks returns the field in which d has a term as a mark or as a part of a send's URL, or "".
func (r *run) matchMarks(d *delivery.Delivery) (field string, isExact bool) {
	field, isExact = r.result.Terms.Match(&search.Marks{
		IdempotencyKey: d.IdempotencyKey, OrderingKey: d.OrderingKey, Traceparent: d.Traceparent, Labels: d.Labels,
	})
	isInURL := func(t search.Term) bool { return t.IsPath() && strings.Contains(r.searchable(d.Target), t.Text) }
	if field == "" && d.Message.ID.IsZero() && slices.ContainsFunc(r.result.Terms, isInURL) {
		field = "url"
	}
	return field, isExact
}

// offerDelivery adds d, which matchMarks has found, and reports whether the match is exact.
func (r *run) offerDelivery(d *delivery.Delivery) bool {
	field, isExact := r.matchMarks(d)
	a, m := account.ID(d.Account), match{related, field}
	if app := fanout.ID(d.Message.App); !app.IsZero() {
		if _, exists := r.loadApp(a, app); !exists {
			return false
		}
	}
	if isExact {
		m.rank = exact
	}
	if r.hits.admits(m, search.Delivery) {
		if h, ok := r.delivery(a, d.ID); ok {
			r.hits.add(m, h)
		}
	}
	return isExact
}
