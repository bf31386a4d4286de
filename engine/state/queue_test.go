package state

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A page for one URL has exactly its attempts, including those that release 979b2cd queued without
// a URL hash.
func TestQueuedToReadsOneURL(t *testing.T) {
	o := newOrderFixture(t)
	queueOne := func(to delivery.Target) Lane {
		t.Helper()
		o.n++
		id := delivery.MakeID(delivery.Sequence(epoch)+o.n, 7)
		rec := delivery.Record{
			ID: id, NotBefore: id.UnixMilli(), Account: 1, Method: "POST", Target: to,
			Policy: delivery.Policy{MaxAttempts: 1, Timeout: 10 * time.Second}, BodyCRC: delivery.BodyCRC(nil),
		}
		o.apply(command.AppendAccept(nil, &command.Accept{Stored: true, Destination: rec.Destination(), Record: delivery.AppendRecord(nil, &rec)}))
		return Lane{1, rec.Destination()}
	}
	const sends = 60
	target := func(i int) delivery.Target {
		return delivery.Target{Scheme: "https", Host: "a.example.com", Port: 443, URI: fmt.Sprintf("/%d?n=%d", i%3, i)}
	}
	var l Lane
	for i := range sends {
		l = queueOne(target(i))
	}
	var queueKeys [][]byte
	it, err := o.state.db.NewIter(&pebble.IterOptions{LowerBound: []byte{keys.SpaceQueue}, UpperBound: []byte{keys.SpaceQueue + 1}})
	if err != nil {
		t.Fatal(err)
	}
	for ok := it.First(); ok; ok = it.Next() {
		queueKeys = append(queueKeys, bytes.Clone(it.Key()))
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	for n := 0; n < len(queueKeys); n += 2 {
		if err := o.state.db.Update(func(b *pebble.Batch) error { return b.Set(queueKeys[n], nil, nil) }); err != nil {
			t.Fatal(err)
		}
	}
	to := target(1)
	found := 0
	for from, more := (Position{}), true; more; {
		var page []Queued
		if page, from, more, err = o.state.QueuedTo(l, to.URLHash(), from, 7); err != nil {
			t.Fatal(err)
		}
		for _, q := range page {
			if q.URL != to.URLHash() {
				t.Errorf("%+v is to another URL", q)
			}
		}
		found += len(page)
	}
	if found != sends/3 {
		t.Errorf("%d attempts to the URL, want %d", found, sends/3)
	}
	all, _, more, err := o.state.QueuedTo(l, 0, Position{}, 1000)
	if err != nil || more || len(all) != sends {
		t.Fatalf("%d attempts in all, more %t, %v; want %d", len(all), more, err, sends)
	}

	// Backwards, the bounds apply and a retry is skipped.
	retry := all[31].Position
	retry.Attempt = 2
	if err := o.state.db.Update(func(b *pebble.Batch) error { return b.Set(appendQueue(nil, l, retry), nil, nil) }); err != nil {
		t.Fatal(err)
	}
	var got, want []Queued
	for n := 52; n >= 4; n -= 3 {
		want = append(want, all[n])
	}
	for before, more := all[55].Position, true; more; {
		var page []Queued
		if page, before, more, err = o.state.NewestQueuedTo(l, to.URLHash(), all[4].Position, before, 1); err != nil {
			t.Fatal(err)
		}
		got = append(got, page...)
	}
	if !slices.Equal(got, want) {
		t.Errorf("backwards: %v, want %v", got, want)
	}
	if page, _, _, err := o.state.NewestQueuedTo(l, 0, all[31].Position, all[32].Position, 5); err != nil || len(page) != 1 {
		t.Errorf("backwards over a retry: %v, %v; want only the first attempt", page, err)
	}
}

// With enough lanes for several ranges, each lane is reported once, in order, with its first attempt.
func TestLanesCoversEveryRange(t *testing.T) {
	const lanes = 4 * lanesPerRange
	o := newOrderFixture(t)
	want := map[Lane]Position{}
	for i := range uint64(2 * lanes) {
		id := delivery.MakeID(delivery.Sequence(epoch)+i+1, 7)
		rec := delivery.Record{
			ID: id, NotBefore: id.UnixMilli(), Account: 1, Method: "POST", BodyCRC: delivery.BodyCRC(nil),
			Target: delivery.Target{Scheme: "https", Host: fmt.Sprintf("h%d.example.com", i%lanes), Port: 443, URI: "/"},
		}
		accept := command.Accept{Stored: true, Destination: rec.Destination(), Record: delivery.AppendRecord(nil, &rec)}
		applyLive(t, o.state, []Entry{{Index: o.state.Applied() + 1, Command: command.AppendAccept(nil, &accept)}})
		if i < lanes {
			want[Lane{1, rec.Destination()}] = Position{rec.NotBefore, id, 1}
		}
	}
	var previous uint64
	err := o.state.Lanes(func(l Lane, first Position) {
		if first != want[l] || l.Destination <= previous {
			t.Fatalf("lane %x after %x begins at %+v, want %+v", l.Destination, previous, first, want[l])
		}
		previous = l.Destination
		delete(want, l)
	})
	if err != nil || len(want) > 0 {
		t.Errorf("%d lanes are missing: %v", len(want), err)
	}
}
