package state

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// An orderFixture is a fixture with helpers for ordering keys.
type orderFixture struct {
	*fixture
	now     int64
	n       uint64
	records map[delivery.ID]delivery.Record
}

func newOrderFixture(t testing.TB) *orderFixture {
	return &orderFixture{newFixture(t, Options{}), epoch.UnixMilli(), 0, make(map[delivery.ID]delivery.Record)}
}

// accept returns the command for a delivery with an ordering key that is due after a delay. The key
// "queue:NAME" stands for a named queue.
func (o *orderFixture) accept(key string, skip bool, host string, due time.Duration) (delivery.ID, []byte) {
	o.n++
	id := delivery.MakeID(delivery.Sequence(epoch)+o.n, 7)
	rec := delivery.Record{
		ID: id, NotBefore: id.UnixMilli() + due.Milliseconds(), Account: 1, Method: "POST", OrderingKey: key, SkipFailed: skip,
		Target: delivery.Target{URL: "https://" + host + "/hook", Scheme: "https", Host: host, Port: 443, URI: "/hook"},
		Policy: delivery.Policy{MaxAttempts: 1, Timeout: 10 * time.Second}, BodyCRC: delivery.BodyCRC(nil),
	}
	if name, ok := strings.CutPrefix(key, "queue:"); ok {
		rec.OrderingKey, rec.Queue = "", name
	}
	o.records[id] = rec
	return id, command.AppendAccept(nil, &command.Accept{
		Stored: true, Ordered: true, OrderHash: delivery.HashOrder(key), Destination: rec.Destination(),
		Record: delivery.AppendRecord(nil, &rec),
	})
}

func (o *orderFixture) send(key string, skip bool) delivery.ID {
	o.t.Helper()
	id, cmd := o.accept(key, skip, "a.example", 0)
	o.apply(cmd)
	return id
}

// end records attempt n of a delivery a second later, and returns the deliveries that it unblocks.
func (o *orderFixture) end(id delivery.ID, n int, st delivery.Status) []delivery.ID {
	o.t.Helper()
	o.now += 1000
	at := delivery.Attempt{Number: n, Outcome: delivery.OutcomeFailed, HTTPStatus: 500, StartedAt: epoch, CreatedAt: epoch}
	c := command.Attempt{Account: 1, ID: id, Number: n, Status: st, UpdatedAt: o.now}
	if st == delivery.Retrying {
		c.NextDue = o.now + 5
		at.NextAttemptAt = time.UnixMilli(c.NextDue)
	}
	return turns(o.apply(command.AppendAttempt(nil, &c, &at)))
}

func (o *orderFixture) control(k job.Kind, ids ...delivery.ID) []delivery.ID {
	o.t.Helper()
	o.now += 1000
	return turns(o.apply(command.AppendControl(nil, &command.Control{Kind: k, Account: 1, At: o.now, IDs: ids})))
}

func turns(entries []Entry) (ids []delivery.ID) {
	for _, e := range entries {
		if e.Effect != nil {
			for _, r := range e.Effect.Requeued {
				ids = append(ids, r.ID)
			}
		}
	}
	return ids
}

// queued returns the deliveries in the queues of all lanes, by due time.
func (o *orderFixture) queued() (ids []delivery.ID) {
	o.t.Helper()
	var all []Position
	err := o.state.Lanes(func(l Lane, first Position) {
		page, _, _, err := o.state.QueuedTo(l, 0, first, 1000)
		if err != nil {
			o.t.Fatal(err)
		}
		for _, q := range page {
			all = append(all, q.Position)
		}
	})
	if err != nil {
		o.t.Fatal(err)
	}
	slices.SortFunc(all, func(a, b Position) int { return int(a.Due - b.Due) })
	for _, p := range all {
		ids = append(ids, p.ID)
	}
	return ids
}

// want checks that got equals want and that the state is consistent.
func (o *orderFixture) want(when string, got []delivery.ID, want ...delivery.ID) {
	o.t.Helper()
	if !slices.Equal(got, want) {
		o.t.Errorf("%s: %v are unblocked, want %v", when, got, want)
	}
	if r, err := o.state.Verify(); err != nil || len(r.Findings) > 0 {
		o.t.Fatalf("%s: verify: %v, %v", when, r.Findings, err)
	}
}

func TestOrderQueuesOneDeliveryAtATime(t *testing.T) {
	o := newOrderFixture(t)
	a, b, c := o.send("k", false), o.send("k", false), o.send("k", false)
	other := o.send("other", false)
	o.want("at first", o.queued(), a, other)
	o.want("after a failure", o.end(a, 1, delivery.Retrying))
	o.want("while it is retried", o.queued(), other, a)
	o.want("after a delivery", o.end(a, 2, delivery.Delivered), b)
	o.want("after that", o.queued(), other, b)
	o.want("after another", o.end(b, 1, delivery.Delivered), c)
	o.want("after the last", o.end(c, 1, delivery.Delivered))
	if n := o.countKeys(keys.SpaceOrder) + o.countKeys(keys.SpaceTurn) + o.countKeys(keys.SpaceHeld); n != 1 {
		t.Errorf("%d keys of orders, want the one of the other key", n)
	}
	d := o.send("k", false)
	o.want("later", o.queued(), other, d)
}

func (o *orderFixture) countKeys(space byte) (n int) {
	o.t.Helper()
	if err := o.state.db.Scan([]byte{space}, []byte{space + 1}, func(_, _ []byte) error { n++; return nil }); err != nil {
		o.t.Fatal(err)
	}
	return n
}

// A delivery is due when it becomes the head, so time spent waiting does not count as lag of its
// lane. A later not_before still applies.
func TestOrderedDeliveryIsDueWhenUnblocked(t *testing.T) {
	o := newOrderFixture(t)
	a, cmdA := o.accept("k", false, "a.example", 0)
	b, cmdB := o.accept("k", false, "b.example", 0)
	c, cmdC := o.accept("k", false, "b.example", time.Hour)
	entries := o.apply(cmdA, cmdB, cmdC)
	o.want("at first", turns(entries), a)
	due := func(id delivery.ID) int64 {
		t.Helper()
		rec := o.records[id]
		l := Lane{1, rec.Destination()}
		page, _, _, err := o.state.QueuedTo(l, 0, Position{}, 10)
		if err != nil || len(page) != 1 || page[0].ID != id {
			t.Fatalf("queue of %s: %v, %v", id, page, err)
		}
		return page[0].Due
	}
	o.want("then", o.end(a, 1, delivery.Delivered), b)
	if got := due(b); got != o.now {
		t.Errorf("the second is due at %d, want %d, when the first was delivered", got, o.now)
	}
	o.want("then", o.end(b, 1, delivery.Delivered), c)
	if got, want := due(c), o.records[c].NotBefore; got != want {
		t.Errorf("the third is due at %d, want %d, its not_before", got, want)
	}
}

func TestDeadLetterHoldsItsKeyOrIsSkipped(t *testing.T) {
	o := newOrderFixture(t)
	a, b, c, d := o.send("k", true), o.send("k", false), o.send("k", false), o.send("k", false)
	o.want("a dead letter with SkipFailed", o.end(a, 1, delivery.DeadLetter), b)
	o.want("a blocking dead letter", o.end(b, 1, delivery.Rejected))
	o.want("meanwhile", o.queued())
	o.want("the skipped delivery is replayed and waits", o.control(job.Replay, a))
	o.want("the blocking dead letter is replayed", o.control(job.Replay, b), b)
	o.want("and fails again", o.end(b, 2, delivery.DeadLetter))
	o.want("and is replayed and delivered", o.control(job.Replay, b), b)
	o.want("the skipped delivery keeps its position", o.end(b, 3, delivery.Delivered), a)
	o.want("it fails again", o.end(a, 2, delivery.DeadLetter), c)
	o.want("a blocking dead letter", o.end(c, 1, delivery.DeadLetter))
	o.want("is purged", o.control(job.Purge, c), d)
}

func TestCancelWaitingDelivery(t *testing.T) {
	o := newOrderFixture(t)
	a, b, c := o.send("k", false), o.send("k", false), o.send("k", false)
	o.want("a waiting delivery is cancelled", o.control(job.Cancel, b))
	o.want("nothing else has changed", o.queued(), a)
	o.want("the first is cancelled", o.control(job.Cancel, a), c)
	o.want("the cancelled ones are replayed", o.control(job.Replay, b, a))
	o.want("in the order of their acceptance", o.end(c, 1, delivery.Delivered), a)
	o.want("in the order of their acceptance", o.end(a, 1, delivery.Delivered), b)
	if got := o.state.Pending(); got != 1 {
		t.Errorf("%d pending, want 1", got)
	}
}

// A delivery that one command both unblocks and cancels is not reported as unblocked.
func TestCancelHeadAndSuccessorInOneCommand(t *testing.T) {
	o := newOrderFixture(t)
	a, b, c := o.send("k", false), o.send("k", false), o.send("k", false)
	o.want("the first two are cancelled", o.control(job.Cancel, a, b), c)
	o.want("then", o.queued(), c)
}

// A delivery that is cancelled and replayed during an attempt waits again. That attempt is ignored.
func TestAttemptOfWaitingDeliveryIsIgnored(t *testing.T) {
	o := newOrderFixture(t)
	a, b := o.send("k", false), o.send("k", false)
	o.control(job.Cancel, a)
	o.control(job.Replay, a)
	o.want("the report", o.end(a, 1, delivery.Delivered))
	o.want("the head is delivered", o.end(b, 1, delivery.Delivered), a)
}

func TestErrorOfOneAccountHidesNoAbandonedOrderOfAnother(t *testing.T) {
	o := newOrderFixture(t)
	dead := o.send("k", false)
	o.send("k", false)
	o.end(dead, 1, delivery.DeadLetter)
	o.apply(command.AppendTrim(nil, &command.Trim{Last: 1<<64 - 1, Accepted: epoch.UnixMilli() + 1000}))
	b := o.state.db.NewBatch()
	defer b.Close()
	if err := errors.Join(b.Set(keys.AppendAccount(nil, keys.SpaceHeld, 0), nil, nil), b.Commit(pebble.NoSync)); err != nil {
		t.Fatal(err)
	}
	if gone, _, err := o.state.Abandoned(OrderID{}, 10); err == nil || len(gone) != 1 {
		t.Errorf("%d abandoned orders after a malformed key, %v; want one and an error", len(gone), err)
	}
}

// A held order can be released only after retention has dropped its dead letter.
func TestOrderIsReleasedAfterDeadLetterIsDropped(t *testing.T) {
	o := newOrderFixture(t)
	ids := make(map[string][2]delivery.ID)
	for _, key := range []string{"x", "y", "z"} {
		ids[key] = [2]delivery.ID{o.send(key, false), o.send(key, false)}
	}
	o.end(ids["x"][0], 1, delivery.DeadLetter)
	o.end(ids["z"][0], 1, delivery.Rejected)
	release := func(want int) (released []delivery.ID) {
		t.Helper()
		var after OrderID
		found := 0
		for {
			gone, next, err := o.state.Abandoned(after, 1)
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range gone {
				found++
				c.At = o.now
				released = append(released, turns(o.apply(command.AppendReleaseOrder(nil, &c)))...)
			}
			if after = next; after == (OrderID{}) {
				break
			}
		}
		if found != want {
			t.Errorf("%d abandoned orders, want %d", found, want)
		}
		return released
	}
	o.want("as long as the dead letters are there", release(0))
	rec := o.records[ids["x"][0]]
	o.apply(command.AppendReleaseOrder(nil, &command.ReleaseOrder{Account: 1, Number: 1, Hash: delivery.HashOrder(rec.OrderingKey), At: o.now}))
	o.want("a command too early does nothing", o.queued(), ids["y"][0])
	o.apply(command.AppendTrim(nil, &command.Trim{Last: 1<<64 - 1, Accepted: epoch.UnixMilli() + 1000}))
	released := release(2)
	slices.SortFunc(released, compareIDs)
	o.want("once they are dropped", released, ids["x"][1], ids["z"][1])
	o.want("and only once", release(0))
}

// The meta row preserves the last order number across a restart.
func TestMetaKeepsOrderNumber(t *testing.T) {
	m := meta{applied: 5, low: 3, pending: -2, ordered: 1 << 40}
	for range 2 {
		if got, err := decodeMeta(m.append(nil)); err != nil || got != m {
			t.Errorf("%+v, %v, want %+v", got, err, m)
		}
		m.ordered = 0 // as in a state of the first release
	}
	if b := m.append(nil); b[0] != metaVersion {
		t.Errorf("meta version %d, want %d", b[0], metaVersion)
	}
}

func TestVerifyFindsInconsistentOrders(t *testing.T) {
	k := OrderID{Account: 1, Hash: delivery.HashOrder("k")}
	held := OrderID{Account: 1, Hash: delivery.HashOrder("held")}
	var o *orderFixture
	for name, damage := range map[string]func(b *pebble.Batch) error{
		"an order is gone": func(b *pebble.Batch) error { return b.Delete(appendOrder(nil, keys.SpaceOrder, k), nil) },
		"a turn is gone":   func(b *pebble.Batch) error { return b.Delete(appendTurn(nil, k, 2), nil) },
		"a turn has no delivery": func(b *pebble.Batch) error {
			return b.Set(appendTurn(nil, k, 9), (&turn{id: delivery.MakeID(1, 1)}).append(nil), nil)
		},
		"a turn is malformed":   func(b *pebble.Batch) error { return b.Set(appendTurn(nil, k, 2), []byte{1}, nil) },
		"an order is malformed": func(b *pebble.Batch) error { return b.Set(appendOrder(nil, keys.SpaceOrder, k), []byte{1}, nil) },
		"an order of no account": func(b *pebble.Batch) error {
			return b.Set(appendOrder(nil, keys.SpaceOrder, OrderID{Account: 99}), (&orderRow{heads: []orderHead{{}}}).append(nil, k), nil)
		},
		"a held order is not listed": func(b *pebble.Batch) error { return b.Delete(appendOrder(nil, keys.SpaceHeld, held), nil) },
		"an order is listed as held": func(b *pebble.Batch) error { return b.Set(appendOrder(nil, keys.SpaceHeld, k), nil, nil) },
		"a dead letter does not hold": func(b *pebble.Batch) error {
			return b.Delete(appendOrder(nil, keys.SpaceOrder, held), nil)
		},
		"a turn is below the head's lower bound": func(b *pebble.Batch) error {
			h, _, err := readOrderRow(o.state.db, k)
			h.low = 3
			return errors.Join(err, b.Set(appendOrder(nil, keys.SpaceOrder, k), h.append(nil, k), nil))
		},
	} {
		o = newOrderFixture(t)
		o.send("k", false)
		o.send("k", false)
		o.end(o.send("held", false), 1, delivery.DeadLetter)
		o.want("at first", o.queued(), delivery.MakeID(delivery.Sequence(epoch)+1, 7))
		b := o.state.db.NewBatch()
		if err := errors.Join(damage(b), o.state.db.Write(b)); err != nil {
			t.Fatal(err)
		}
		if r, err := o.state.Verify(); err != nil || len(r.Findings) == 0 {
			t.Errorf("%s: nothing found, %v", name, err)
		}
	}
}

func TestSweepDropsOrders(t *testing.T) {
	o := newOrderFixture(t)
	first := o.send("k", false)
	o.send("k", false)
	o.end(o.send("held", false), 1, delivery.DeadLetter)
	queued := o.send("queue:q", false)
	o.send("queue:q", false)
	o.apply(command.AppendDeleteAccount(nil, account.ID(1), o.now))
	o.end(first, 1, delivery.Delivered) // its attempt was in flight
	o.end(queued, 1, delivery.Delivered)
	for o.state.dir.IsDeleted(1) {
		o.apply(command.AppendSweepAccount(nil, 1, 1))
	}
	if n := o.countKeys(keys.SpaceOrder) + o.countKeys(keys.SpaceTurn) + o.countKeys(keys.SpaceHeld) + o.countKeys(keys.SpaceQueue) + o.countKeys(keys.SpaceNamedQueue); n != 0 {
		t.Errorf("%d keys are left", n)
	}
	if n := o.state.Pending(); n != 0 {
		t.Errorf("%d pending", n)
	}
}

// An account may be deleted between Abandoned and the release command. The next delivery may then
// be swept already.
func TestOrderOfDeletedAccountIsNotReleased(t *testing.T) {
	o := newOrderFixture(t)
	dead := o.send("k", false)
	o.send("k", false)
	o.end(dead, 1, delivery.DeadLetter)
	o.apply(command.AppendTrim(nil, &command.Trim{Last: 1<<64 - 1, Accepted: epoch.UnixMilli() + 1000}))
	gone, _, err := o.state.Abandoned(OrderID{}, 10)
	if err != nil || len(gone) != 1 {
		t.Fatalf("%d abandoned orders, %v; want one", len(gone), err)
	}
	o.apply(command.AppendDeleteAccount(nil, account.ID(1), o.now))
	if gone, _, err := o.state.Abandoned(OrderID{}, 10); err != nil || len(gone) > 0 {
		t.Errorf("Abandoned returned orders %v of a deleted account, %v", gone, err)
	}
	o.apply(command.AppendSweepAccount(nil, 1, 1)) // drops only the pending delivery
	if got := turns(o.apply(command.AppendReleaseOrder(nil, &gone[0]))); len(got) > 0 {
		t.Errorf("%v are unblocked after the deletion of their account", got)
	}
	o.apply(command.AppendSweepAccount(nil, 1, 1))
	if o.state.dir.IsDeleted(1) || o.countKeys(keys.SpaceQueue) > 0 {
		t.Error("the account is not swept")
	}
}

// A log of an earlier release must give the state that this release had.
func TestFailedReplayOfADeliveredSendBlocksItsKeyOnlyBeforeProtocol9(t *testing.T) {
	for version, blocks := range map[int]bool{protocol.Release0_8: true, protocol.Release0_11: false} {
		o := newOrderFixture(t)
		o.apply(command.AppendUseProtocol(nil, version, protocol.StampOf(version).Release))
		id := o.send("x", false)
		o.apply(command.AppendAttempt(nil, &command.Attempt{Account: 1, ID: id, Number: 1, Status: delivery.Delivered, UpdatedAt: o.now},
			&delivery.Attempt{Number: 1, Outcome: delivery.OutcomeDelivered, HTTPStatus: 200, StartedAt: epoch, CreatedAt: epoch}))
		o.control(job.Replay, id)
		o.end(id, 2, delivery.DeadLetter)
		if next := o.send("x", false); slices.Contains(o.queued(), next) == blocks {
			t.Errorf("under protocol %d, the next send is blocked: %t", version, !blocks)
		}
	}
}
