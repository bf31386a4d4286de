package state

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A modelOrder is the expected state of an ordering key or a named queue.
type modelOrder struct {
	heads   []*modelDelivery
	waiting []*modelDelivery

	queue  *lane.Queue // nil for an ordering key, and for a deleted queue; without Lag and Active
	turned int64
}

func (o *modelOrder) held() bool { return len(o.heads) > 0 && o.heads[0].status.Dead() }

func (o *modelOrder) paused() bool { return o.queue != nil && o.queue.Paused }

func (h *modelLog) orderAt(k OrderID) *modelOrder {
	if h.orders[k] == nil {
		h.orders[k] = new(modelOrder)
	}
	return h.orders[k]
}

func (h *modelLog) orderOf(m *modelDelivery) *modelOrder {
	return h.orderAt(orderOf(account.ID(m.rec.Account), &m.rec))
}

// inLane reports whether a pending delivery is in its lane.
func (h *modelLog) inLane(m *modelDelivery) bool {
	return m.number == 0 || !m.waits && !h.orderOf(m).paused()
}

// join adds an accepted or replayed delivery to its order.
func (h *modelLog) join(m *modelDelivery, at int64) {
	if m.number == 0 {
		return
	}
	o := h.orderOf(m)
	if slices.Contains(o.heads, m) {
		olderWaits := len(o.waiting) > 0 && o.waiting[0].number < m.number
		if !olderWaits || h.protocol < protocol.Release0_4 {
			m.turn = m.due
			return
		}
		o.heads = nil
	}
	if m.rec.Queue != "" && o.queue == nil {
		o.queue = new(lane.NewQueue(m.rec.Queue, time.UnixMilli(at).UTC()))
	}
	m.waits = true
	o.waiting = append(o.waiting, m)
	slices.SortFunc(o.waiting, func(a, b *modelDelivery) int { return int(a.number) - int(b.number) })
	o.advance(at)
}

// leave removes a finished or purged delivery from its order.
func (h *modelLog) leave(m *modelDelivery, at int64) {
	if m.number == 0 {
		return
	}
	o, isM := h.orderOf(m), func(w *modelDelivery) bool { return w == m }
	m.waits, o.heads, o.waiting = false, slices.DeleteFunc(o.heads, isM), slices.DeleteFunc(o.waiting, isM)
	o.advance(at)
}

func (o *modelOrder) advance(at int64) {
	for len(o.waiting) > 0 && (len(o.heads) == 0 || o.queue != nil && len(o.heads) < o.queue.Parallelism) && !o.paused() {
		m := o.waiting[0]
		o.heads, o.waiting = append(o.heads, m), o.waiting[1:]
		m.waits, m.turn = false, max(m.due, o.turnAt(at))
	}
}

func (o *modelOrder) turnAt(at int64) int64 {
	if o.queue != nil {
		at = max(at, o.turned) // no history has a wrong clock
		o.turned = at
	}
	return at
}

// headFor returns m, or a head that m waits for. It returns nil if there is no pending one. The head
// of a paused queue stands for an attempt that was in flight.
func (h *modelLog) headFor(m *modelDelivery) *modelDelivery {
	if !m.waits {
		return m
	}
	if o := h.orderOf(m); len(o.heads) > 0 {
		if head := o.heads[h.rng.IntN(len(o.heads))]; slices.Contains(h.live, head) {
			return head
		}
	}
	return nil
}

// queueStep adds a command that changes or deletes a named queue.
func (h *modelLog) queueStep() {
	a, name := h.accounts[h.rng.IntN(len(h.accounts))], fmt.Sprint("key-", h.rng.IntN(2))
	o, now := h.orderAt(queueOrder(a, name)), time.UnixMilli(h.now).UTC()
	if h.rng.IntN(4) == 0 {
		if h.add(command.AppendDeleteQueue(nil, a, name)); len(o.heads)+len(o.waiting) == 0 {
			*o = modelOrder{}
		}
		return
	}
	c := command.PutQueue{Account: a, Name: name, At: h.now, Change: lane.QueueChange{Parallelism: h.rng.IntN(4)}}
	if p := h.rng.IntN(4); p > 0 {
		c.Change.Paused = new(p == 1)
	}
	h.add(command.AppendPutQueue(nil, &c))
	o.queue = cmp.Or(o.queue, new(lane.NewQueue(name, now)))
	wasPaused := o.paused()
	if c.Change.ApplyTo(o.queue) {
		o.queue.UpdatedAt = now
	}
	for _, m := range o.heads {
		if wasPaused && !o.paused() {
			m.turn = max(m.turn, o.turnAt(h.now))
		}
	}
	o.advance(h.now)
}

// releaseStep adds a release command for a held order. It has no effect on the model, which never
// drops dead letters.
func (h *modelLog) releaseStep() {
	var held []*modelDelivery
	for _, o := range h.orders {
		if o.held() {
			held = append(held, o.heads[0])
		}
	}
	if len(held) == 0 {
		return
	}
	slices.SortFunc(held, func(a, b *modelDelivery) int { return int(a.number) - int(b.number) })
	m := held[h.rng.IntN(len(held))]
	k := orderOf(account.ID(m.rec.Account), &m.rec)
	h.add(command.AppendReleaseOrder(nil, &command.ReleaseOrder{Account: k.Account, Number: m.number, Hash: k.Hash, At: h.now}))
}

func dumpHead(k OrderID, number uint64, id delivery.ID, due int64, held bool) string {
	if held {
		due = 0
	}
	return fmt.Sprintf("order %+v head %d %s due %d held %t", k, number, id, due, held)
}

func dumpTurn(k OrderID, t turn) string { return fmt.Sprintf("order %+v turn %+v", k, t) }

func (h *modelLog) dumpOrders() (lines []string) {
	for k, o := range h.orders {
		if slices.Contains(h.deleted, k.Account) || slices.Contains(h.gone, k.Account) {
			continue
		}
		if o.queue != nil {
			q := *o.queue
			q.Active, q.Lag = len(o.heads), int64(len(o.heads)+len(o.waiting))
			lines = append(lines, fmt.Sprintf("named queue of %s %+v", k.Account, q))
		}
		k.name = "" // the key of a turn has none
		for _, m := range o.heads {
			lines = append(lines, dumpHead(k, m.number, m.rec.ID, m.turn, o.held()))
		}
		for _, m := range o.waiting {
			lines = append(lines, dumpTurn(k, turn{m.number, m.rec.ID, m.rec.Destination(), m.due, uint32(len(m.attempts)) + 1}))
		}
	}
	return lines
}

// dumpOrders returns the state's orders in the model's format, and checks the index of held orders.
func dumpOrders(t testing.TB, s *State) (lines []string) {
	t.Helper()
	held := 0
	space := func(space byte, fn func(k OrderID, rest, value []byte) error) {
		err := s.db.Scan([]byte{space}, []byte{space + 1}, func(key, value []byte) error {
			k, err := parseOrder(key[:keys.OrderBytes])
			if err != nil || s.dir.IsDeleted(k.Account) {
				return err
			}
			return fn(k, key[keys.OrderBytes:], value)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	dumpHeads := func(k OrderID, row *orderRow) {
		for _, head := range row.heads {
			if lines = append(lines, dumpHead(k, head.number, head.id, head.due, head.held)); head.held {
				held++
			}
		}
	}
	space(keys.SpaceOrder, func(k OrderID, _, value []byte) error {
		row, err := decodeOrderRow(k, value)
		dumpHeads(k, &row)
		return err
	})
	err := s.eachQueueRow([]byte{keys.SpaceNamedQueue}, func(k OrderID, row *orderRow) {
		if !s.dir.IsDeleted(k.Account) {
			lines = append(lines, fmt.Sprintf("named queue of %s %+v", k.Account, row.view()))
			dumpHeads(OrderID{Account: k.Account, Hash: k.Hash}, row)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	space(keys.SpaceTurn, func(k OrderID, rest, value []byte) error {
		w, err := decodeTurn(binary.BigEndian.Uint64(rest), value)
		lines = append(lines, dumpTurn(k, w))
		return err
	})
	space(keys.SpaceHeld, func(OrderID, []byte, []byte) error { held--; return nil })
	if held != 0 {
		t.Fatalf("the index of held orders is %d short", held)
	}
	return lines
}
