package reads

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	// deadPerPage is how many dead letters of an account are counted anew for each list of conditions.
	deadPerPage = 1000
	// More are counted in a pass, which reads pagesPerReport for each list, and is repeated after recountAfter.
	pagesPerReport = 10
	recountAfter   = 5 * time.Minute
	// maxSamples bounds the company's dead letters that are remembered, and looked up for each list.
	maxSamples = 100
)

// DeadLetters reports each account's recent dead letters, separately for the company that owns the account and
// for the company's customers. It is safe for concurrent use.
//
// No index tells the two apart, and customers may have millions. So it remembers some of the company's,
// from its passes and from the dispatcher, and reports the company as long as one of those is dead.
type DeadLetters struct {
	core       *core.Core
	isCustomer func(a account.ID, app fanout.ID) bool

	notedMu sync.Mutex
	noted   map[account.ID][]delivery.ID // by Note, since the account's last report

	mu     sync.Mutex // guards the fields below; only reports wait for it
	term   uint64
	passes map[account.ID]*deadPass // of the accounts with over a page
}

// A deadCount describes the dead letters of one owner.
type deadCount struct {
	n              int
	timedOut       int // of the company's
	oldest, newest time.Time
	raise          string // see raiseDefault; of the first that has one
	receiver       string // of the company's, if they all have the same; see condition.Condition.Receiver
}

func (c *deadCount) add(diedAt time.Time) {
	if c.n == 0 || diedAt.Before(c.oldest) {
		c.oldest = diedAt
	}
	if diedAt.After(c.newest) {
		c.newest = diedAt
	}
	c.n++
}

// addOwn adds a dead letter of the company.
func (c *deadCount) addOwn(dir *state.Directory, a account.ID, dead *delivery.Delivery) {
	receiver := dead.Destination()
	if !dead.Message.ID.IsZero() { // an endpoint is known by its host, and not by its flow
		receiver = lane.HostName(&delivery.Target{Scheme: dead.Scheme, Host: dead.Host, Port: dead.Port}).Text
	}
	if c.n > 0 && receiver != c.receiver {
		receiver = ""
	}
	c.receiver, c.raise = receiver, cmp.Or(c.raise, raiseDefault(dir, a, dead))
	if n := len(dead.Attempts); n > 0 && dead.Attempts[n-1].TimedOut() {
		c.timedOut++
	}
	c.add(dead.UpdatedAt)
}

// isTest reports whether a delivery is a test, whose failure is no loss.
func isTest(a account.ID, d *delivery.Delivery) bool {
	return d.Message.Test || a == core.OperatorAccount && slices.Contains(d.Labels, core.TestEvent)
}

// larger returns the count that has more dead letters, with the newest time of both.
func larger(x, y deadCount) deadCount {
	if y.n > x.n {
		x, y = y, x
	}
	if y.newest.After(x.newest) {
		x.newest = y.newest
	}
	return x
}

type deadCounts struct{ company, customers deadCount }

// A deadPass counts the dead letters of an account over several reports.
type deadPass struct {
	next     delivery.ID // zero unless a pass is running
	counting deadCounts
	counted  deadCounts // by the last whole pass
	endedAt  time.Time  // of that pass; zero if there is none, or its counts are outdated
	samples  map[delivery.ID]bool
}

func (p *deadPass) remember(id delivery.ID) {
	if len(p.samples) < maxSamples {
		p.samples[id] = true
	}
}

// NewDeadLetters returns a DeadLetters. It calls isCustomer outside of reads.
func NewDeadLetters(c *core.Core, isCustomer func(account.ID, fanout.ID) bool) *DeadLetters {
	return &DeadLetters{core: c, isCustomer: isCustomer, noted: make(map[account.ID][]delivery.ID)}
}

// Note adds a new dead letter of an account's company, which a pass might find only much later.
func (d *DeadLetters) Note(a account.ID, id delivery.ID) {
	d.notedMu.Lock()
	defer d.notedMu.Unlock()
	if len(d.noted[a]) < maxSamples {
		d.noted[a] = append(d.noted[a], id)
	}
}

func (d *DeadLetters) takeNoted(a account.ID) []delivery.ID {
	d.notedMu.Lock()
	defer d.notedMu.Unlock()
	ids := d.noted[a]
	delete(d.noted, a)
	return ids
}

// Report is a condition.Reporter.
func (d *DeadLetters) Report(s *condition.Survey) (failure error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	dir := d.core.State().Directory()
	if term := d.core.Term(); term != d.term || d.passes == nil { // a follower notes nothing
		d.term, d.passes = term, make(map[account.ID]*deadPass)
	}
	maps.DeleteFunc(d.passes, func(a account.ID, _ *deadPass) bool { return !dir.Has(a) })
	for _, a := range d.core.AccountsOf(s) {
		counts, isWhole, err := d.count(s, a)
		if err != nil {
			failure = fmt.Errorf("read the dead letters of %s: %w", a, err)
		}
		owner, _ := dir.Account(a)
		add := func(c deadCount, isCustomer bool, format string) {
			if c.n == 0 {
				return
			}
			text := phrase.Plural(c.n, "dead letter", "dead letters")
			if !isWhole {
				text = "at least " + text
			}
			found := condition.Condition{
				Kind: condition.DeadLetters, Subject: condition.Subject{Type: condition.OfAccount, ID: a.String(), Account: uint64(a), IsCustomer: isCustomer},
				Since: c.oldest, Count: int64(c.n), Cause: fmt.Sprintf(format, owner.Name, text), Command: condition.Command("dead-letters list"),
				LatestAt: c.newest, Receiver: c.receiver,
			}
			switch {
			case c.timedOut >= condition.ManyTimeouts && 2*c.timedOut > c.n:
				found.Cause += " Most have timed out."
				found.Advice = condition.TimeoutAdvice + " Then replay or purge them."
			case c.raise != "":
				found.Cause += " Sends have run out of " + briefText + "."
				found.Advice = "So that later sends outlast a deploy, remove max_attempts from the schedule or the policy, or raise it. Find these with `harepost dead-letters list`, and replay or purge them."
				found.Command = c.raise
			}
			s.Add(found)
		}
		add(counts.company, false, "The account %s has %s.")
		add(counts.customers, true, "The customers of the account %s have %s.")
	}
	return failure
}

// count returns the counts of an account, and whether they cover all of its dead letters.
func (d *DeadLetters) count(s *condition.Survey, a account.ID) (_ deadCounts, isWhole bool, err error) {
	p := d.passes[a]
	if p == nil {
		p = &deadPass{samples: make(map[delivery.ID]bool)}
	}
	for _, id := range d.takeNoted(a) {
		p.remember(id)
	}
	var newest deadCounts
	second, err := d.countPage(s, a, delivery.ID{}, &newest, p)
	if err != nil || second.IsZero() {
		delete(d.passes, a)
		return newest, err == nil, err
	}
	d.passes[a] = p
	if p.next.IsZero() && s.Now.Sub(p.endedAt).Abs() >= recountAfter {
		p.next, p.counting = second, newest
	}
	for page := 0; page < pagesPerReport && !p.next.IsZero() && err == nil; page++ {
		p.next, err = d.countPage(s, a, p.next, &p.counting, p)
		if p.next.IsZero() && err == nil {
			p.counted, p.endedAt = p.counting, s.Now
		}
	}
	sampled, sampleErr := d.countSamples(s, a, p)
	counts := deadCounts{larger(sampled, newest.company), larger(p.counted.customers, larger(p.counting.customers, newest.customers))}
	if len(p.samples) == maxSamples { // there may be more
		counts.company = larger(counts.company, larger(p.counted.company, p.counting.company))
	}
	return counts, !p.endedAt.IsZero(), errors.Join(err, sampleErr)
}

// recentDead selects the dead letters that count. A list reads no older ones for it.
func recentDead(s *condition.Survey) *delivery.Filter {
	return &delivery.Filter{Dead: true, UpdatedSince: s.Now.Add(-condition.DeadLetterNews)}
}

// countPage adds a page of dead letters to counts, and returns where the next page begins.
func (d *DeadLetters) countPage(s *condition.Survey, a account.ID, after delivery.ID, counts *deadCounts, p *deadPass) (next delivery.ID, err error) {
	var page delivery.Page
	err = d.core.Read(func(st *state.State) (err error) {
		page, err = st.List(a, recentDead(s), after, deadPerPage)
		// A resend of release 0.2.0 is a delivery of its own, and leaves the failed one as it is.
		page.Deliveries = slices.DeleteFunc(page.Deliveries, func(dead delivery.Delivery) bool {
			if isTest(a, &dead) {
				return true
			}
			if dead.Message.ID.IsZero() {
				return false
			}
			arrived, failure := st.History().Arrived(a, dead.Message.ID, dead.Message.Endpoint)
			err = cmp.Or(err, failure)
			return arrived
		})
		return err
	})
	s.Examined(len(page.Deliveries))
	for i := range page.Deliveries {
		dead := &page.Deliveries[i]
		if !dead.Message.ID.IsZero() && d.isCustomer(a, dead.Message.App) {
			counts.customers.add(dead.UpdatedAt)
			continue
		}
		counts.company.addOwn(d.core.State().Directory(), a, dead)
		p.remember(dead.ID)
	}
	return page.Next, err
}

// countSamples drops the samples that are old, or were replayed or purged, and counts the others.
func (d *DeadLetters) countSamples(s *condition.Survey, a account.ID, p *deadPass) (c deadCount, err error) {
	wasFull := len(p.samples) == maxSamples
	err = d.core.Read(func(st *state.State) error {
		for id := range p.samples {
			found, err := st.Find(a, id)
			isOld := found.Row.UpdatedAt < recentDead(s).UpdatedSince.UnixMilli()
			if errors.Is(err, state.ErrNotFound) || err == nil && (isOld || !found.Status.Dead()) {
				delete(p.samples, id)
				continue
			} else if err != nil {
				return err
			}
			dead, err := delivery.View(found.Status, &found.Row)
			if err != nil {
				return err
			}
			if !isTest(a, &dead) {
				c.addOwn(st.Directory(), a, &dead)
			}
		}
		return nil
	})
	if wasFull && len(p.samples) < maxSamples { // only a new pass can tell how many are left
		p.next, p.endedAt = delivery.ID{}, time.Time{}
		p.counted.company, p.counting.company = deadCount{}, deadCount{}
	}
	return c, err
}
