package finder

import (
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/engine/state"
)

// maxCustomers is the number of applications in which the words of a text are looked up one by one.
const maxCustomers = 5

// A customer is an application that some words of the text name.
type customer struct {
	account account.ID
	app     fanout.ID
	points  int
}

// noteCustomer keeps c if it is among the best.
func (r *run) noteCustomer(c customer) {
	if c.points == 0 || len(r.customers) == maxCustomers && c.points <= r.customers[maxCustomers-1].points {
		return
	}
	if slices.ContainsFunc(r.customers, func(o customer) bool { return o.account == c.account && o.app == c.app }) {
		return
	}
	r.customers = append(r.customers, c)
	slices.SortStableFunc(r.customers, func(a, b customer) int { return b.points - a.points })
	r.customers = r.customers[:min(len(r.customers), maxCustomers)]
}

// A candidate is a message that has one of the words as its event id or as a tag.
type candidate struct {
	hit
	byTag  bool
	points int // with which the other words name its application
}

// findMessages looks up each word as an event id and as a tag. If the other words name the
// customers of some of these messages, it keeps only the best. Otherwise it adds the customers that
// the words name, whose messages the user may want to look through.
func (r *run) findMessages() {
	isSingle := len(r.text.words) == 1
	if !isSingle && r.hits.hasExact() { // the words are a name
		return
	}
	found := r.candidates()
	slices.SortStableFunc(found, compareCandidates)
	isNamed := !isSingle && len(found) > 0 && found[0].points > 0
	if !isNamed {
		for _, c := range r.customers {
			if c.points == r.customers[0].points {
				r.addApp(match{related, "name"}, c.account, c.app)
			}
		}
	}
	for _, c := range found {
		m := match{exact, "event_id"}
		if c.byTag {
			m.field = "tag"
		}
		if isNamed && (c.points != found[0].points || c.byTag != found[0].byTag) {
			break
		} else if !isNamed && !isSingle {
			m.rank = related
		}
		r.hits.add(m, c.hit)
	}
}

// compareCandidates puts the best named customer first, then event ids, then the newest message.
func compareCandidates(a, b candidate) int {
	switch {
	case a.points != b.points:
		return b.points - a.points
	case a.byTag && !b.byTag:
		return 1
	case b.byTag && !a.byTag:
		return -1
	}
	return b.CreatedAt.Compare(a.CreatedAt)
}

// candidates returns the messages of existing applications that have one of the words.
func (r *run) candidates() (found []candidate) {
	var names []string
	var wordOf []int
	for i, w := range r.text.words {
		for _, form := range w.forms {
			names, wordOf = append(names, form), append(wordOf, i)
		}
	}
	type owner struct {
		account account.ID
		app     fanout.ID
	}
	apps := make(map[owner]*fanout.App) // nil if it is deleted or hidden
	r.eachAccount(search.Message, func(a account.ID) {
		q := state.HistoryLookup{Account: a, Names: names, Apps: r.customersOf(a), Limit: r.query.Limit + 1}
		matches, err := r.state.History().LookUp(&q, &r.left.history)
		r.check(err)
		for i := range matches {
			m := &matches[i]
			if !r.covers(m.App) {
				continue
			}
			app, known := apps[owner{a, m.App}]
			if !known {
				if loaded, exists := r.loadApp(a, m.App); exists {
					app = &loaded
				}
				apps[owner{a, m.App}] = app
			}
			if app != nil {
				found = append(found, candidate{messageHit(&m.Message), m.ByTag, r.pointsOf(app, wordOf[m.Name])})
			}
		}
	})
	r.incomplete = r.incomplete || r.left.history.Exceeded && r.app.IsZero() // one application is looked up by key
	return found
}

func (r *run) customersOf(a account.ID) (apps []fanout.ID) {
	if !r.app.IsZero() {
		return []fanout.ID{r.app}
	}
	for _, c := range r.customers {
		if c.account == a {
			apps = append(apps, c.app)
		}
	}
	return apps
}

// pointsOf says how well the text names an application, without the word at the index except.
func (r *run) pointsOf(app *fanout.App, except int) int {
	if slices.Contains(r.text.ids(), fanout.AppPrefix.Format(app.ID)) {
		return wholePoints
	}
	r.text.fold([]field{{value: app.UID}, {value: app.Name}})
	return r.text.score(except)
}
