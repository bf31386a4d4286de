package state

import (
	"encoding/hex"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/must"
)

// enqueue sends n deliveries to the queue "q", in one batch.
func (o *orderFixture) enqueue(n int) (ids []delivery.ID) {
	o.t.Helper()
	var cmds [][]byte
	for range n {
		id, cmd := o.accept("queue:q", false, "a.example", 0)
		ids, cmds = append(ids, id), append(cmds, cmd)
	}
	o.apply(cmds...)
	return ids
}

// change changes the queue "q" a second later, and returns the deliveries that enter their lanes.
func (o *orderFixture) change(c lane.QueueChange) []delivery.ID {
	o.t.Helper()
	o.now += 1000
	return turns(o.apply(command.AppendPutQueue(nil, &command.PutQueue{Account: 1, Name: "q", At: o.now, Change: c})))
}

// wantLag checks the lag of the queue "q", which has all pending deliveries of its account.
func (o *orderFixture) wantLag(lag int64, active int) {
	o.t.Helper()
	q, exists, err := o.state.Queues().Get(1, "q")
	if err != nil || !exists || q.Lag != lag || q.Active != active || o.state.PendingOf(1) != lag {
		o.t.Fatalf("the queue is %+v, %t, %v, and its account has %d pending; want lag %d, %d active", q, exists, err, o.state.PendingOf(1), lag, active)
	}
}

var pause, resume = lane.QueueChange{Paused: new(true)}, lane.QueueChange{Paused: new(false)}

func TestQueueGivesTurnsUpToItsParallelism(t *testing.T) {
	o := newOrderFixture(t)
	d := o.enqueue(7)
	o.want("by default", o.queued(), d[0])
	o.want("a higher parallelism", o.change(lane.QueueChange{Parallelism: 3}), d[1], d[2])
	o.want("a retry keeps its turn", o.end(d[1], 1, delivery.Retrying))
	o.wantLag(7, 3)
	o.want("a dead letter does not block", o.end(d[2], 1, delivery.DeadLetter), d[3])
	o.want("a lower parallelism", o.change(lane.QueueChange{Parallelism: 2}))
	o.want("takes effect as deliveries finish", o.end(d[0], 1, delivery.Delivered))
	o.want("a replayed delivery waits", o.control(job.Replay, d[2]))
	o.want("in its old position", o.end(d[1], 2, delivery.Rejected), d[2])
	o.want("a waiting delivery is canceled", o.control(job.Cancel, d[4]))
	o.want("a head is canceled", o.control(job.Cancel, d[3]), d[5])
	o.want("a dead letter is purged", o.control(job.Purge, d[1]))
	o.wantLag(3, 2)
}

func TestPausedQueueHasNothingInLanes(t *testing.T) {
	o := newOrderFixture(t)
	o.change(lane.QueueChange{Parallelism: 4})
	d := o.enqueue(6)
	o.want("the pause", o.change(pause))
	o.want("an attempt in flight fails", o.end(d[0], 1, delivery.Retrying))
	o.want("another succeeds", o.end(d[1], 1, delivery.Delivered))
	o.want("a head is canceled", o.control(job.Cancel, d[2]))
	o.want("meanwhile", o.queued())
	o.wantLag(4, 2)
	o.state.backlogs.init()
	must.NoError(t, errors.Join(o.state.loadBacklogs(), o.state.countOutsideLanes())) // as at a start
	o.wantLag(4, 2)
	o.want("the resumption", o.change(resume), d[0], d[3], d[4], d[5])
	o.wantLag(4, 4)
}

// A lane starts its deliveries by due time, so that must follow the order of the turns.
func TestQueueTurnsNeverGoBackInTime(t *testing.T) {
	o := newOrderFixture(t)
	o.change(lane.QueueChange{Parallelism: 2})
	d := o.enqueue(5)
	due := func(id delivery.ID, shift time.Duration) int64 {
		o.now += shift.Milliseconds()
		o.end(id, 1, delivery.Delivered)
		row, _, err := readOrderRow(o.state.db, queueOrder(1, "q"))
		must.NoError(t, err)
		return row.heads[1].due
	}
	if first, second := due(d[0], 24*time.Hour), due(d[1], -2*time.Second); second != first {
		t.Errorf("turns are due at %d and then at %d", first, second)
	}
	if got := due(d[2], -time.Hour); got != o.now {
		t.Errorf("after a wrong clock, a turn is due at %d, want %d", got, o.now)
	}
}

func TestWrongClockIsCorrectedInPausedQueue(t *testing.T) {
	const leap = int64(time.Hour / time.Millisecond)
	o := newOrderFixture(t)
	o.change(lane.QueueChange{Parallelism: 2})
	d, right := o.enqueue(4), o.now
	o.now += leap
	o.end(d[0], 1, delivery.Retrying)
	o.end(d[1], 1, delivery.Delivered)
	o.change(pause)
	shift := func(at, _ int64) int64 { return (at - right) / leap * leap }
	moves, _, err := o.state.Misplanned(1, shift, right, nil, 100)
	if err != nil || len(moves) != 2 {
		t.Fatalf("the moves are %v, %v; want the retry and the turn that came", moves, err)
	}
	o.want("the moves", turns(o.apply(command.AppendAmend(nil, &command.Amend{Account: 1, At: right, Amendments: moves}))))
	o.now = right
	o.want("the resumption", o.change(resume), d[0], d[2])
	rec := o.records[d[0]]
	page, _, _, err := o.state.QueuedTo(Lane{1, rec.Destination()}, 0, Position{}, 10)
	if err != nil || len(page) != 2 || page[1].Due >= right+leap {
		t.Errorf("the lane has %v, %v; want two attempts soon after %d", page, err, right)
	}
}

func TestChangeOfQueueWritesTheSameForAnyBacklog(t *testing.T) {
	writes := func(backlog int) (n uint32) {
		o := newOrderFixture(t)
		o.enqueue(backlog)
		for _, c := range []lane.QueueChange{{Parallelism: 5}, pause, resume} {
			e := Entry{Command: command.AppendPutQueue(nil, &command.PutQueue{Account: 1, Name: "q", At: o.now, Change: c})}
			e.kind, e.payload, _ = command.Parse(e.Command)
			ap := &o.state.applier
			b := ap.beginBatch()
			must.NoError(t, ap.applyEntry(b, &e))
			n += b.Count()
			must.NoError(t, errors.Join(ap.commit(b), b.Close()))
		}
		if o.wantLag(int64(backlog), 5); o.state.InMemory() > 0 {
			t.Errorf("%d deliveries of a queue are in memory", o.state.InMemory())
		}
		return n
	}
	if few, many := writes(10), writes(1000); few != many || few == 0 {
		t.Errorf("%d writes with 10 deliveries, and %d with 1,000", few, many)
	}
}

func TestOnlyEmptyQueueIsDeleted(t *testing.T) {
	o := newOrderFixture(t)
	d := o.enqueue(1)
	remove := func() bool { return !o.apply(command.AppendDeleteQueue(nil, 1, "q"))[0].Ignored }
	if remove() {
		t.Fatal("a queue with a delivery was deleted")
	}
	o.end(d[0], 1, delivery.DeadLetter)
	if !remove() || o.countKeys(keys.SpaceNamedQueue) > 0 {
		t.Fatal("the empty queue was not deleted")
	}
	must.NoError(t, o.state.db.Update(func(b *pebble.Batch) (err error) {
		for i := range lane.MaxQueues {
			k := queueOrder(1, fmt.Sprint("other-", i))
			err = errors.Join(err, b.Set(k.rowKey(), (&orderRow{queue: lane.NewQueue(k.name, epoch)}).append(nil, k), nil))
		}
		return err
	}))
	o.want("a replay beyond the limit", o.control(job.Replay, d[0]))
	o.apply(command.AppendDeleteQueue(nil, 1, "other-0"))
	o.want("a replay creates the queue again", o.control(job.Replay, d[0]), d[0])
	o.wantLag(1, 1)
}

func TestVerifyFindsInconsistentQueues(t *testing.T) {
	k := queueOrder(1, "q")
	for name, damage := range map[string]func(*orderRow){
		"the lag is wrong":       func(r *orderRow) { r.queue.Lag++ },
		"it is paused in a lane": func(r *orderRow) { r.queue.Paused = true },
		"a turn is overdue":      func(r *orderRow) { r.queue.Parallelism = 2 },
		"a head is another":      func(r *orderRow) { r.heads[0].id = delivery.MakeID(1, 1) },
		"a turn is below low":    func(r *orderRow) { r.low = 9 },
		"the row is malformed":   func(r *orderRow) { r.queue.Parallelism = lane.MaxQueueParallelism + 1 },
	} {
		o := newOrderFixture(t)
		o.enqueue(2)
		row, _, err := readOrderRow(o.state.db, k)
		damage(&row)
		must.NoError(t, errors.Join(err, o.state.db.Update(func(b *pebble.Batch) error { return b.Set(k.rowKey(), row.append(nil, k), nil) })))
		if r, err := o.state.Verify(); err != nil || len(r.Findings) == 0 {
			t.Errorf("%s: nothing found, %v", name, err)
		}
	}
}

// Releases 0.1.0 and 0.2.0 read and write these bytes: held, number, low, id, due, status and end.
func TestOrderingKeyKeepsItsStoredForm(t *testing.T) {
	const stored = "01" + "05" + "07" + "00000000000000010000000000000002" + "12" + "%02x" + "14"
	row := orderRow{low: 7, heads: []orderHead{{number: 5, id: delivery.MakeID(1, 2), due: 9, held: true, status: delivery.DeadLetter, ended: 10}}}
	if got, want := hex.EncodeToString(row.append(nil, OrderID{})), fmt.Sprintf(stored, byte(delivery.DeadLetter)); got != want {
		t.Errorf("the row is %s, want %s", got, want)
	}
}
