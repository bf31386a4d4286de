package history

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/randtest"
)

// The model uses the same ids in each account and application, as imports may.
var (
	modelAccounts  = []account.ID{testAccount, testAccount + 1}
	modelApps      = []fanout.ID{{1}, {2}}
	modelEndpoints = []fanout.ID{{1}, {2}, {3, 19: 0xff}}
)

// A model writes a random history, and keeps it in slices to compute the expected results.
type model struct {
	*fixture
	rand     *rand.Rand
	now      time.Time
	messages []*modelMessage
	pairs    []*pair
	cutoff   time.Time // of retention
}

type modelMessage struct {
	Message
	pairs []*pair // by endpoint
}

// A pair is a message at an endpoint.
type pair struct {
	message   *modelMessage
	scheduled Delivery
	made      int // attempts of scheduled
	pending   bool
	due       time.Time // if pending and stored
	attempts  []fanout.Attempt
}

func pick[T any](m *model, from ...T) T { return from[m.rand.IntN(len(from))] }

func newModel(t *testing.T, seed uint64, stepsPerBatch int) *model {
	m := &model{fixture: newFixture(t), rand: rand.New(rand.NewPCG(seed, 0)), now: start}
	for step := range 1200 {
		m.now = m.now.Add(pick(m, 0, time.Millisecond, time.Second, 20*time.Second, time.Hour))
		if m.rand.IntN(50) == 0 {
			m.now = m.now.Add(5 * day)
		}
		if step%8 == 0 {
			m.addMessage()
		} else {
			m.advance(pick(m, m.pairs[max(len(m.pairs)-12, 0):]...))
		}
		if step%stepsPerBatch == 0 {
			m.commit()
		}
		if step == 600 {
			m.must(m.db.Flush())
		}
	}
	m.commit()
	return m
}

func (m *model) addMessage() {
	msg := &modelMessage{Message: m.newMessage(m.now)}
	msg.Account, msg.App = pick(m, modelAccounts...), pick(m, modelApps...)
	msg.EventType, msg.Raw = pick(m, "a", "a", "b", "c"), pick(m, true, false)
	msg.Pooled = pick(m, true, false, false)
	msg.Channels = pick(m, nil, []string{"eu"}, []string{"us", "eu", "us"})
	msg.Tags = pick(m, nil, []string{"eu"}, []string{"x"}, []string{"x", "eu"})
	m.must(m.writer.PutMessage(m.batch, &msg.Message, []byte("{}")))
	for _, endpoint := range modelEndpoints {
		d := m.newDelivery(&msg.Message, endpoint)
		d.ID = msg.ID.ForEndpoint(endpoint)
		msg.pairs = append(msg.pairs, &pair{message: msg, scheduled: d, pending: true})
	}
	m.messages, m.pairs = append(m.messages, msg), append(m.pairs, msg.pairs...)
}

// advance does one of the things that the applier can do to a pair.
func (m *model) advance(p *pair) {
	d := &p.scheduled
	d.Mirrored, d.Arrived = true, slices.ContainsFunc(p.attempts, isSuccess)
	switch n := m.rand.IntN(10); {
	case n == 0, n == 2 && !d.Stored: // resend; eviction or replay
		d.Stored, d.Irregular, p.pending, p.due = true, d.Irregular || n == 0 || !p.pending, true, m.now
		m.must(m.writer.Hold(m.batch, d, m.now.UnixMilli()))
		m.must(m.writer.List(m.batch, d, p.made > 0))
	case n == 1 && p.pending: // cancellation
		m.must(m.writer.End(m.batch, d))
		p.pending, d.Stored, p.due = false, false, time.Time{}
	case p.pending || n == 3: // the latter was in flight during a cancellation
		p.made++
		d.Irregular = d.Irregular || !p.pending
		p.due = m.attempt(p, d, p.made, p.pending && n > 4)
		p.pending, d.Stored = !p.due.IsZero(), !p.due.IsZero()
	}
}

// attempt records an attempt and returns the time of its retry, if any.
func (m *model) attempt(p *pair, d *Delivery, number int, mayRetry bool) time.Time {
	body := pick(m, nil, []byte("short"), bytes.Repeat([]byte("long"), inlineResponseBytes))
	made := firstAttempt(m.now, pick(m, 0, 200, 204, 302, 404, 500, 503), body)
	made.Number, made.Manual = number, pick(m, true, false)
	made.ResponseHeaders = pick(m, nil, []byte("Location: /\n"))
	want := fanout.Attempt{
		ID: fanout.AttemptID(d.ID, &made), Message: fanout.IDOf(d.Message), Endpoint: d.Endpoint,
		URL: testURL, HTTPStatus: made.HTTPStatus, Duration: made.Latency, Manual: made.Manual, Response: body,
	}
	if made.HTTPStatus == 0 && body == nil { // otherwise it is the exception of a script
		want.Response = []byte(made.Error)
	}
	if made.HTTPStatus/100 != 2 {
		if want.Status = fanout.Fail; mayRetry {
			want.Next = made.NextAttemptAt
		}
	}
	want.Record = made
	want.Record.ResponseBody, want.Record.NextAttemptAt = nil, want.Next
	m.must(m.writer.PutAttempt(m.batch, d, testURL, &made, !want.Next.IsZero()))
	p.attempts = append(p.attempts, want)
	slices.SortFunc(p.attempts, func(a, b fanout.Attempt) int { return a.ID.Compare(b.ID) })
	return want.Next
}

func (p *pair) status() fanout.Status {
	switch {
	case p.pending && len(p.attempts) == 0:
		return fanout.Pending
	case p.pending:
		return fanout.Sending
	case slices.ContainsFunc(p.attempts, isSuccess):
		return fanout.Success
	}
	return fanout.Fail
}

func (p *pair) isListed() bool { return p.pending || len(p.attempts) > 0 }

// inMemory returns the deliveries of an account that are pending and not stored, and that keep selects.
func (m *model) inMemory(keep func(*pair) bool) (waiting []Waiting) {
	for _, p := range m.pairs {
		if msg := p.message; p.pending && !p.scheduled.Stored && keep(p) {
			waiting = append(waiting, Waiting{Message: msg.ID, Endpoint: p.scheduled.Endpoint, EventType: msg.EventType, Channels: msg.Channels, Tags: msg.Tags})
		}
	}
	return waiting
}

func (m *model) inMemoryAt(q *Query, endpoint fanout.ID) []Waiting {
	return m.inMemory(func(p *pair) bool {
		return p.message.Account == q.Account && p.message.App == q.App && p.scheduled.Endpoint == endpoint
	})
}

func isSuccess(at fanout.Attempt) bool { return at.Status == fanout.Success }

func (p *pair) progress() Progress {
	want := Progress{Message: p.message.Message, Endpoint: p.scheduled.Endpoint, Status: p.status()}
	if p.pending {
		want.Delivery, want.Next = p.scheduled.ID, cmp.Or(p.due, p.message.ID.Time())
	}
	return want
}

// retain runs retention up to the middle of the history.
func (m *model) retain() {
	m.cutoff = m.messages[len(m.messages)/2].ID.Time()
	for _, p := range m.pairs {
		p.pending = p.pending && p.scheduled.Stored // the plan does not know those in memory
	}
	for _, a := range modelAccounts {
		m.drop(m.plan(a, Cutoffs{Before: m.cutoff.UnixMilli()}))
	}
	m.messages = slices.DeleteFunc(m.messages, func(msg *modelMessage) bool {
		return msg.ID.Time().Before(m.cutoff) && !slices.ContainsFunc(msg.pairs, func(p *pair) bool { return p.scheduled.Stored })
	})
}

// someTime returns a time at or near a message's or an attempt's timestamp.
func (m *model) someTime() time.Time {
	p := pick(m, m.pairs...)
	at := p.message.ID.Time()
	if len(p.attempts) > 0 && pick(m, true, false) {
		at = pick(m, p.attempts...).ID.Time()
	}
	return at.Add(pick(m, 0, 0, time.Microsecond, -time.Millisecond, time.Minute))
}

func (m *model) someQuery() Query {
	return Query{
		Account: pick(m, modelAccounts...), App: pick(m, modelApps...), Now: m.now,
		Cursor: fanout.Cursor[fanout.ID]{Limit: pick(m, 1, 3, 7, 50)},
		Filter: fanout.Filter{
			After:       pick(m, time.Time{}, time.Time{}, m.someTime()),
			Before:      pick(m, time.Time{}, time.Time{}, m.someTime()),
			EventTypes:  pick(m, nil, nil, []string{"a"}, []string{"b", "c", "unused"}),
			Channel:     pick(m, "", "", "eu", "us"),
			Tag:         pick(m, "", "", "eu", "x"),
			Endpoint:    pick(m, fanout.ID{}, pick(m, modelEndpoints...)),
			Status:      pick(m, nil, new(fanout.Status(m.rand.IntN(4)))),
			StatusClass: pick(m, nil, nil, new(100*m.rand.IntN(6))),
			WithContent: pick(m, true, false),
		},
	}
}

func (msg *modelMessage) matches(q *Query) bool {
	f := &q.Filter
	return msg.Account == q.Account && msg.App == q.App &&
		(f.EventTypes == nil || slices.Contains(f.EventTypes, msg.EventType)) &&
		(f.Channel == "" || slices.Contains(msg.Channels, f.Channel)) && (f.Tag == "" || slices.Contains(msg.Tags, f.Tag))
}

// addAttempts adds the pair's attempts that pass the filter's statuses.
func (p *pair) addAttempts(to map[fanout.ID]fanout.Attempt, f *fanout.Filter) {
	for _, at := range p.attempts {
		if !f.WithContent {
			at.Response, at.Record.ResponseHeaders = nil, nil
		}
		if (f.Status == nil || *f.Status == at.Status) && (f.StatusClass == nil || *f.StatusClass/100 == at.HTTPStatus/100) {
			to[at.ID] = at
		}
	}
}

// expectedPage applies the rules of time and paging to all ids of a list.
func expectedPage(q *Query, ids []fanout.ID) (page []fanout.ID, done bool) {
	f, c := q.Filter, q.Cursor
	for _, id := range ids {
		at, end := id.Time(), q.Now
		switch {
		case !f.Before.IsZero():
			end = f.Before
		case !c.From.IsZero():
			end = c.From.Time()
		}
		inTime := !at.Before(f.After) && (f.Before.IsZero() || at.Before(f.Before)) && end.Sub(at) <= 90*day
		beyond := c.From.IsZero() || !c.Back && id.Compare(c.From) < 0 ||
			c.Back && id.Compare(c.From) > 0 && at.Sub(c.From.Time()) < 90*day
		if inTime && beyond {
			page = append(page, id)
		}
	}
	slices.SortFunc(page, func(a, b fanout.ID) int { return b.Compare(a) })
	switch {
	case len(page) <= c.Limit:
		return page, true
	case c.Back || c.From.IsZero() && f.Before.IsZero() && !f.After.IsZero():
		return page[len(page)-c.Limit:], false
	}
	return page[:c.Limit], false
}

// checkPaging walks a list back and forth. Items before oldest have left the list.
func checkPaging[T any](m *model, q Query, oldest time.Time, all map[fanout.ID]T, list func(*Query) (fanout.Page[T], error)) {
	m.t.Helper()
	maps.DeleteFunc(all, func(id fanout.ID, _ T) bool { return id.Time().Before(oldest) })
	for range 6 {
		ids, done := expectedPage(&q, slices.Collect(maps.Keys(all)))
		want := fanout.Page[T]{Done: done}
		for _, id := range ids {
			want.Items = append(want.Items, all[id])
		}
		if got, err := list(&q); err != nil || !reflect.DeepEqual(got, want) {
			m.t.Fatalf("query %+v: %v\n got %+v\nwant %+v", q, err, got, want)
		}
		if len(ids) == 0 {
			return
		}
		if q.Cursor.From, q.Cursor.Back = ids[len(ids)-1], pick(m, false, false, true); q.Cursor.Back {
			q.Cursor.From = ids[0]
		}
	}
}

func publicAttempts(stored fanout.Page[Attempt], err error) (fanout.Page[fanout.Attempt], error) {
	page := fanout.Page[fanout.Attempt]{Done: stored.Done}
	for _, at := range stored.Items {
		page.Items = append(page.Items, at.Attempt)
	}
	return page, err
}

func (m *model) checkIndexedLists() {
	q, n := m.someQuery(), m.rand.IntN(len(modelEndpoints))
	messages, attempted, attempts := map[fanout.ID]Message{}, map[fanout.ID]Progress{}, map[fanout.ID]fanout.Attempt{}
	for _, msg := range m.messages {
		if !msg.matches(&q) {
			continue
		}
		p := msg.pairs[n]
		messages[fanout.IDOf(msg.ID)] = msg.Message
		p.addAttempts(attempts, &q.Filter)
		kept := !msg.ID.Time().Before(m.cutoff) || p.status() == fanout.Pending || p.status() == fanout.Sending
		if p.isListed() && kept && (q.Filter.Status == nil || *q.Filter.Status == p.status()) {
			attempted[fanout.IDOf(msg.ID)] = p.progress()
		}
	}
	checkPaging(m, q, m.cutoff, messages, m.Messages)
	checkPaging(m, q, time.Time{}, attempted, func(q *Query) (fanout.Page[Progress], error) {
		return m.With(m.inMemoryAt(q, modelEndpoints[n])).MessagesOfEndpoint(q, modelEndpoints[n])
	})
	checkPaging(m, q, m.cutoff, attempts, func(q *Query) (fanout.Page[fanout.Attempt], error) {
		return publicAttempts(m.AttemptsOfEndpoint(q, modelEndpoints[n]))
	})
}

func (m *model) checkListsOfMessage() {
	q, msg := m.someQuery(), pick(m, m.messages...)
	q.Account, q.App = msg.Account, msg.App
	attempts := map[fanout.ID]fanout.Attempt{}
	for _, p := range msg.pairs {
		if msg.matches(&q) && (q.Filter.Endpoint.IsZero() || q.Filter.Endpoint == p.scheduled.Endpoint) {
			p.addAttempts(attempts, &q.Filter)
		}
	}
	for id, want := range attempts {
		short, _ := id.Short()
		if got, err := m.Attempt(msg.Account, msg.ID, short, q.Filter.WithContent); err != nil || !reflect.DeepEqual(got.Attempt, want) {
			m.t.Fatalf("Attempt = %+v, %v; want %+v", got, err, want)
		}
	}
	checkPaging(m, q, time.Time{}, attempts, func(q *Query) (fanout.Page[fanout.Attempt], error) {
		return publicAttempts(m.AttemptsOfMessage(q, &msg.Message))
	})

	c := fanout.Cursor[fanout.ID]{From: q.Filter.Endpoint, Limit: pick(m, 1, 2, 3)}
	c.Back = !c.From.IsZero() && pick(m, true, false)
	var want fanout.Page[Progress]
	for _, p := range msg.pairs {
		if order := p.scheduled.Endpoint.Compare(c.From); p.isListed() && order != 0 && order < 0 == c.Back {
			want.Items = append(want.Items, p.progress())
		}
	}
	if want.Done = len(want.Items) <= c.Limit; !want.Done && c.Back {
		want.Items = want.Items[len(want.Items)-c.Limit:]
	} else if !want.Done {
		want.Items = want.Items[:c.Limit]
	}
	if got, err := m.With(m.inMemory(func(p *pair) bool { return p.message == msg })).Destinations(&msg.Message, c); err != nil || !reflect.DeepEqual(got, want) {
		m.t.Fatalf("Destinations(%+v) = %+v, %v; want %+v", c, got, err, want)
	}
	m.checkSummary(msg)
}

// checkSummary checks that the status of a message adds up its status at each endpoint.
func (m *model) checkSummary(msg *modelMessage) {
	var want fanout.Summary
	for _, p := range msg.pairs {
		if !p.isListed() {
			continue
		}
		switch p.progress().Status {
		case fanout.Success:
			want.Delivered++
		case fanout.Fail:
			want.Failed++
		default:
			want.Pending++
		}
	}
	got, err := m.With(m.inMemory(func(p *pair) bool { return p.message == msg })).Summarize(&msg.Message)
	if want.Exact, want.Next = got.Exact, got.Next; err != nil || got.Summary != want {
		m.t.Fatalf("Summarize = %+v, %v; want %+v", got, err, want)
	}
}

func (m *model) checkStats() {
	q, n := Query{Account: pick(m, modelAccounts...), App: pick(m, modelApps...)}, m.rand.IntN(len(modelEndpoints))
	since := m.someTime().Truncate(time.Millisecond)
	until := pick(m, m.someTime(), since, since.Add(30*time.Second), m.now)
	counts := map[fanout.Status]int64{}
	for _, msg := range m.messages {
		inside := slices.DeleteFunc(slices.Clone(msg.pairs[n].attempts), func(at fanout.Attempt) bool {
			return !msg.matches(&q) || at.ID.Time().Before(since) || at.ID.Time().After(until)
		})
		if p := msg.pairs[n]; p.pending && msg.matches(&q) && !msg.ID.Time().Before(since) && !msg.ID.Time().After(until) {
			counts[p.status()]++
		}
		for _, at := range inside {
			counts[at.Status]++
		}
	}
	stats := fanout.Stats{Success: counts[fanout.Success], Fail: counts[fanout.Fail], Pending: counts[fanout.Pending], Sending: counts[fanout.Sending]}
	if got, err := m.With(m.inMemoryAt(&q, modelEndpoints[n])).Stats(q.Account, q.App, modelEndpoints[n], since, until); err != nil || got != stats {
		m.t.Fatalf("Stats(%v, %v) = %+v, %v; want %+v", since, until, got, err, stats)
	}
}

func TestReaderMatchesModel(t *testing.T) {
	seeds := 20
	if testing.Short() || randtest.Repeats() {
		seeds = 1
	}
	first := randtest.Seed(t)
	for i := range seeds {
		seed := first + uint64(i)
		t.Run(fmt.Sprint("HAREPOST_SEED=", seed), func(t *testing.T) {
			m := newModel(t, seed, 5)
			for range 200 {
				m.checkIndexedLists()
				m.checkListsOfMessage()
				m.checkStats()
				m.checkSelection()
			}
			m.retain()
			for range 100 {
				m.checkIndexedLists()
				m.checkListsOfMessage()
			}
			check := Verifier{Finding: t.Errorf, IsPending: func(_ account.ID, id delivery.ID) (bool, error) {
				return slices.ContainsFunc(m.pairs, func(p *pair) bool { return p.pending && p.scheduled.ID == id }), nil
			}}
			for _, a := range modelAccounts {
				m.must(check.Verify(m.Reader, a))
			}
			if int(check.Messages) != len(m.messages) {
				t.Errorf("retention left %d messages, want %d", check.Messages, len(m.messages))
			}
		})
	}
}

func TestWriterIgnoresBatchBoundaries(t *testing.T) {
	seed := randtest.Seed(t)
	want := newModel(t, seed, 1).dump()
	for _, steps := range []int{7, 10_000} {
		if !maps.Equal(newModel(t, seed, steps).dump(), want) {
			t.Errorf("seed %d: batches of %d steps give other data than batches of one", seed, steps)
		}
	}
}
