package history

import (
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// putMessages stores n messages, one per second, each with an attempt and a long response.
func (f *fixture) putMessages(n int) (all []Message) {
	for i := range n {
		m := f.newMessage(start.Add(time.Duration(i) * time.Second))
		m.EventID = fmt.Sprint("event-", i)
		f.must(f.writer.PutMessage(f.batch, &m, []byte("{}")))
		d, made := f.newDelivery(&m, testEndpoint), firstAttempt(m.ID.Time(), 200, make([]byte, 300))
		f.must(f.writer.PutAttempt(f.batch, &d, testURL, &made, false))
		all = append(all, m)
	}
	f.commit()
	return all
}

func (f *fixture) hold(m *Message) *Delivery {
	d := f.newDelivery(m, testEndpoint)
	d.Stored = true
	f.must(f.writer.Hold(f.batch, &d, 0))
	return &d
}

func (f *fixture) hasPayload(m *Message) bool {
	_, _, err := f.Payload(m.Account, m.ID, start.UnixMilli())
	if !errors.Is(err, fanout.ErrPayloadGone) {
		f.must(err)
	}
	return err == nil
}

var trimAll = Cutoffs{Before: start.Add(2 * time.Hour).UnixMilli(), EventIDs: true}

func TestDropLeavesOnlyTheHorizon(t *testing.T) {
	const messages = 2*rangesPerCommand + 100
	for name, c := range map[string]struct {
		cutoffs   Cutoffs
		commands  int
		maxRanges int
	}{
		"whole days":  {Cutoffs{Before: start.Add(20 * day).Truncate(day).UnixMilli()}, 1, 9},
		"partial day": {trimAll, 3, rangesPerCommand + 8},
	} {
		f := newFixture(t)
		f.putMessages(messages)
		commands := f.plan(testAccount, c.cutoffs)
		for _, cmd := range commands {
			ranges := 0
			for _, d := range cmd.Drops {
				ranges += len(d.Ranges)
			}
			if ranges > c.maxRanges {
				t.Errorf("%s: a command has %d deletions, want at most %d", name, ranges, c.maxRanges)
			}
		}
		f.drop(commands)
		if left := f.keyCounts(); len(commands) != c.commands || !maps.Equal(left, map[string]int{"H": 1}) {
			t.Errorf("%s: %d commands (want %d) left %v", name, len(commands), c.commands, left)
		}
		if again := f.plan(testAccount, c.cutoffs); len(again) > 0 {
			t.Errorf("%s: a second pass has %d commands", name, len(again))
		}
	}
}

func TestDropKeepsMessagesWithPendingDeliveries(t *testing.T) {
	f := newFixture(t)
	all := f.putMessages(100)
	held := []*Delivery{f.hold(&all[0]), f.hold(&all[40]), f.hold(&all[41])}
	inMemory := []delivery.ID{all[43].ID, nextID(all[70].ID), all[99].ID} // the second is not stored
	f.drop(f.plan(testAccount, trimAll, inMemory...), inMemory...)
	for i := range all {
		_, err := f.EventID(testAccount, testApp, all[i].EventID)
		if want := i == 0 || i == 40 || i == 41 || i == 43 || i == 99; f.hasPayload(&all[i]) != want || (err == nil) != want {
			t.Errorf("message %d: want kept=%v; eventId: %v", i, want, err)
		}
	}
	if e, err := f.Extent(testAccount, inMemory); err != nil || e.Prefixes != nil {
		t.Errorf("extent of pending messages: %+v, %v", e, err)
	}
	for _, d := range held {
		f.must(f.writer.End(f.batch, d))
	}
	f.drop(f.plan(testAccount, trimAll))
	if left := f.keyCounts(); len(left) != 1 {
		t.Errorf("keys after the deliveries ended: %v", left)
	}
}

func TestDropKeepsMessageResentAfterPlanning(t *testing.T) {
	f := newFixture(t)
	all := f.putMessages(3)
	commands := f.plan(testAccount, trimAll)
	if f.drop(commands, all[1].ID); !f.hasPayload(&all[1]) {
		t.Fatal("an in-memory delivery lost its payload")
	}
	f.hold(&all[1])
	if f.drop(commands); !f.hasPayload(&all[1]) {
		t.Fatal("a stored delivery lost its payload")
	}
}

func TestExtentPrefersMessagesAfterTheHorizon(t *testing.T) {
	f := newFixture(t)
	all := f.putMessages(10)
	for _, c := range []struct {
		before int64
		oldest int
	}{{all[5].ID.UnixMilli(), 5}, {trimAll.Before, 1}} {
		f.drop(f.plan(testAccount, Cutoffs{Before: c.before}, all[1].ID))
		if e, err := f.Extent(testAccount, nil); err != nil || e.Oldest != all[c.oldest].ID {
			t.Errorf("extent starts at %v, want message %d; error: %v", e.Oldest.Time(), c.oldest, err)
		}
	}
}

func TestPayloadExpiresAfterItsOwnPeriod(t *testing.T) {
	f := newFixture(t)
	long, short := f.putMessages(1)[0], f.newMessage(start)
	short.ExpiresAt = start.Add(5 * day).UnixMilli()
	f.must(f.writer.PutMessage(f.batch, &short, []byte("{}")))
	if early := f.plan(testAccount, Cutoffs{Expired: short.ExpiresAt - 1}); len(early) > 0 {
		t.Error("a payload is dropped before it expires")
	}
	if _, _, err := f.Payload(testAccount, short.ID, short.ExpiresAt); !errors.Is(err, fanout.ErrPayloadGone) {
		t.Errorf("reading an expired payload: %v", err)
	}
	f.drop(f.plan(testAccount, Cutoffs{Expired: short.ExpiresAt + 1}))
	if f.hasPayload(&short) || !f.hasPayload(&long) || f.keyCounts()["M"] != 2 {
		t.Errorf("want only the expired payload dropped; keys: %v", f.keyCounts())
	}
}

func TestEventIDLastsAsLongAsItsMessage(t *testing.T) {
	f := newFixture(t)
	old, later := f.putMessages(1)[0], f.newMessage(start.Add(80*day))
	later.App, later.EventID = fanout.ID{9}, old.EventID
	f.must(f.writer.PutMessage(f.batch, &later, nil))
	f.commit()
	for _, want := range []Message{old, later} {
		if got, err := f.EventID(testAccount, want.App, old.EventID); err != nil || got.ID != want.ID {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
	f.drop(f.plan(testAccount, Cutoffs{Before: trimAll.Before}))
	if _, err := f.EventID(testAccount, testApp, old.EventID); !errors.Is(err, fanout.ErrNotFound) {
		t.Errorf("eventId of a dropped message: %v", err)
	}
}

func TestRememberedEventIDOutlivesItsPeriodAndItsContent(t *testing.T) {
	f := newFixture(t)
	all := f.putMessages(3 * rangesPerCommand)
	for i := range all { // each of these separates two rows that stay
		m := f.newMessage(all[i].ID.Time().Add(time.Millisecond))
		f.must(f.writer.PutMessage(f.batch, &m, []byte("{}")))
	}
	c := Cutoffs{Before: start.Add(2 * periodDays * day).UnixMilli(), EventIDs: true, Remembered: all[10].ID.UnixMilli()}
	commands := f.plan(testAccount, c)
	f.drop(commands)
	want := map[string]int{"H": 1, "M": len(all) - 10, "E": len(all) - 10}
	if left := f.keyCounts(); !maps.Equal(left, want) || len(commands) < 3 {
		t.Errorf("%d commands left %v, want %v", len(commands), left, want)
	}
	if e, err := f.Extent(testAccount, nil); err != nil || e.Prefixes != nil {
		t.Errorf("extent of the remaining rows: %+v, %v", e, err)
	}
}

func TestDropRefusesKeysOutsideTheAccountsHistory(t *testing.T) {
	f := newFixture(t)
	for _, r := range []command.KeyRange{
		{Lower: keys.AppendAccount(nil, keys.SpaceAccount, testAccount)},
		{Lower: keys.AppendAccount(nil, keys.SpaceMessage, testAccount+1)},
		{Lower: keys.AppendAccount(nil, keys.SpaceMessage, testAccount), Upper: []byte("z")},
	} {
		c := command.DropHistory{Account: testAccount, Drops: []command.Drop{{Ranges: []command.KeyRange{r}}}}
		if f.writer.Drop(f.batch, &c, nil) == nil {
			t.Errorf("range %q was accepted", r)
		}
	}
}
