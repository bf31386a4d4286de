package history

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// selectAll follows a selection to its end, and also returns the number of calls.
func (f *fixture) selectAll(sel Selector, inMemory func(delivery.ID) bool) (all []delivery.ID, calls int) {
	for ; calls == 0 || !sel.After.IsZero(); calls++ {
		ids, next, err := f.Select(&sel, inMemory)
		f.must(err)
		if len(ids) > sel.Limit {
			f.t.Fatalf("%d messages with the limit %d", len(ids), sel.Limit)
		}
		all, sel.After = append(all, ids...), next
	}
	return all, calls
}

func (m *model) checkSelection() {
	n, since := m.rand.IntN(len(modelEndpoints)), m.someTime().Truncate(time.Millisecond)
	sel := Selector{
		Selection: &fanout.Selection{
			Kind: pick(m, fanout.Failed, fanout.Missing, fanout.Attempted), App: pick(m, modelApps...), Endpoint: modelEndpoints[n],
			Since: since, Until: pick(m, m.someTime(), since, m.now, m.now),
		},
		Account: pick(m, modelAccounts...), Now: m.now, Limit: pick(m, 1, 3, 2000),
		Receiver: &fanout.Endpoint{EventTypes: pick(m, nil, []string{"a", "c"}), Channels: pick(m, nil, []string{"us"})},
	}
	if sel.Kind == fanout.Attempted {
		sel.EventTypes, sel.Channel = pick(m, nil, []string{"a", "c"}), pick(m, "", "us")
		sel.Tag = pick(m, "", "x")
		sel.StatusClass, sel.Status = pick(m, nil, nil, new(0), new(200), new(500)), pick(m, nil, nil, new(fanout.Status(m.rand.IntN(4))))
	}
	inPeriod := func(t time.Time) bool { return !t.Before(sel.Since) && !t.After(sel.Until) }
	q := Query{Account: sel.Account, App: sel.App, Filter: fanout.Filter{EventTypes: sel.EventTypes, Channel: sel.Channel, Tag: sel.Tag}}
	selected, inMemory := map[fanout.ID]delivery.ID{}, map[delivery.ID]bool{} // the first by position
	for _, msg := range m.messages {
		p, position := msg.pairs[n], fanout.IDOf(msg.ID)
		inMemory[msg.ID] = p.pending && !p.scheduled.Stored
		arrived, ok := slices.ContainsFunc(p.attempts, isSuccess), inPeriod(msg.ID.Time())
		switch sel.Kind {
		case fanout.Failed:
			i := slices.IndexFunc(p.attempts, func(at fanout.Attempt) bool { return inPeriod(at.ID.Time()) })
			if ok = i >= 0 && !arrived; ok {
				position = p.attempts[i].ID
			}
		case fanout.Missing:
			ok = ok && len(p.attempts) == 0 && !p.pending && sel.Receiver.Subscribes(msg.EventType, msg.Channels)
		case fanout.Attempted:
			ok = ok && len(p.attempts) > 0 && (sel.Status == nil || *sel.Status == p.status()) &&
				(sel.StatusClass == nil || *sel.StatusClass == p.attempts[len(p.attempts)-1].HTTPStatus/100*100)
		}
		if ok && msg.matches(&q) {
			selected[position] = msg.ID
		}
	}
	var want []delivery.ID
	for _, position := range slices.SortedFunc(maps.Keys(selected), fanout.ID.Compare) {
		want = append(want, selected[position])
	}
	if got, _ := m.selectAll(sel, func(id delivery.ID) bool { return inMemory[id] }); !slices.Equal(got, want) {
		m.t.Fatalf("Select(%+v) = %v, want %v", *sel.Selection, got, want)
	}
}

func TestSelectReadsABoundedPartOfTheIndex(t *testing.T) {
	f := newFixture(t)
	var last Message
	for i := range 2*maxExamined + 1 {
		if last = f.newMessage(start.Add(time.Duration(i) * time.Second)); i == 2*maxExamined {
			last.Channels = []string{"eu"}
		}
		f.must(f.writer.PutMessage(f.batch, &last, nil))
	}
	f.commit()
	got, calls := f.selectAll(Selector{
		Selection: &fanout.Selection{Kind: fanout.Missing, App: testApp, Endpoint: testEndpoint, Since: start, Until: start.Add(day)},
		Account:   testAccount, Receiver: &fanout.Endpoint{Channels: []string{"eu"}}, Now: start, Limit: 64,
	}, func(delivery.ID) bool { return false })
	if calls != 3 || !slices.Equal(got, []delivery.ID{last.ID}) {
		t.Errorf("%d calls found %v, want 3 to find %v", calls, got, last.ID)
	}
}
