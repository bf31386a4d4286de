package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
	"github.com/harepost/harepost/engine/wire"
)

// An Order identifies the deliveries of an account that share an ordering key.
type Order struct {
	Account account.ID
	Hash    delivery.OrderHash
}

func orderOf(a account.ID, rec *delivery.Record) Order {
	return Order{a, delivery.HashOrder(rec.OrderingKey)}
}

func appendOrder(dst []byte, space byte, k Order) []byte {
	return keys.AppendOrder(dst, space, k.Account, k.Hash)
}

func appendTurn(dst []byte, k Order, number uint64) []byte {
	return keys.AppendTurn(dst, k.Account, k.Hash, number)
}

func parseOrder(key []byte) (k Order, err error) {
	k.Account, k.Hash, err = keys.ParseOrder(key)
	return k, err
}

// An orderHead is the stored row of an order. It names the head: the only delivery of the order
// that is queued or in flight, or the dead letter that blocks the order. An order without a head
// has no row and no waiting deliveries.
//
// The scheduler thus knows nothing of ordering keys, and a waiting delivery costs it nothing.
// Deliveries are numbered when they are applied, because ids follow a clock that may step back.
type orderHead struct {
	number uint64
	low    uint64 // lower bound for the numbers of waiting deliveries
	id     delivery.ID
	due    int64 // due time of the retry budget's first attempt, Unix milliseconds

	held   bool            // the head is a dead letter that blocks the order
	status delivery.Status // only if held
	ended  int64           // only if held, Unix milliseconds
}

// place returns the place of a held head's row.
func (h *orderHead) place(a account.ID) keys.Place { return keys.PlaceOf(a, h.status, h.id, h.ended) }

func (h *orderHead) append(dst []byte) []byte {
	dst = wire.AppendBool(dst, h.held)
	dst = binary.AppendUvarint(dst, h.number)
	dst = binary.AppendUvarint(dst, h.low)
	dst = append(dst, h.id[:]...)
	dst = binary.AppendVarint(dst, h.due)
	if h.held {
		dst = append(dst, byte(h.status))
		dst = binary.AppendVarint(dst, h.ended)
	}
	return dst
}

func decodeOrderHead(b []byte) (h orderHead, err error) {
	r := wire.NewReader(b)
	h.held = r.Bool()
	h.number, h.low = r.Uvarint(), r.Uvarint()
	copy(h.id[:], r.Fixed(len(h.id)))
	h.due = r.Varint()
	if h.held {
		h.status, h.ended = delivery.Status(r.Byte()), r.Varint()
		if !h.status.Dead() {
			r.Fail()
		}
	}
	if len(r.Rest()) > 0 {
		r.Fail()
	}
	return h, r.Err()
}

// A turn is a delivery waiting in an order, with the data needed to queue it in its lane.
type turn struct {
	number      uint64
	id          delivery.ID
	destination uint64
	due         int64 // earliest due time, Unix milliseconds
	attempt     uint32
}

func (t *turn) append(dst []byte) []byte {
	dst = append(dst, t.id[:]...)
	dst = binary.BigEndian.AppendUint64(dst, t.destination)
	dst = binary.AppendVarint(dst, t.due)
	return binary.AppendUvarint(dst, uint64(t.attempt))
}

func decodeTurn(number uint64, b []byte) (turn, error) {
	r := wire.NewReader(b)
	t := turn{number: number}
	copy(t.id[:], r.Fixed(len(t.id)))
	t.destination = r.Uint64()
	t.due = r.Varint()
	t.attempt = uint32(r.Int(1 << 20))
	if len(r.Rest()) > 0 {
		r.Fail()
	}
	return t, r.Err()
}

// An order is the state of an Order in the current batch, which Pebble shows only after the commit.
type order struct {
	Order
	hasHead bool
	head    orderHead
	joined  []turn          // turns added by this batch, sorted by number
	removed map[uint64]bool // numbers of the turns removed by this batch
}

// An orderWriter maintains the heads and turns of ordering keys. It is part of the applier.
type orderWriter struct {
	*applier
	orders map[Order]*order // orders used by the current batch
}

// orderAt returns an order as of this point in the batch.
func (ow *orderWriter) orderAt(k Order) (*order, error) {
	if o := ow.orders[k]; o != nil {
		return o, nil
	}
	o := &order{Order: k}
	var err error
	if o.head, o.hasHead, err = readOrderHead(ow.db, k); err != nil {
		return nil, err
	}
	if ow.orders == nil {
		ow.orders = make(map[Order]*order)
	}
	ow.orders[k] = o
	return o, nil
}

func readOrderHead(r pebble.Reader, k Order) (h orderHead, ok bool, err error) {
	v, err := pebbledb.GetFrom(r, appendOrder(nil, keys.SpaceOrder, k))
	if errors.Is(err, pebble.ErrNotFound) {
		return h, false, nil
	}
	if err == nil {
		h, err = decodeOrderHead(v)
	}
	if err != nil {
		return h, false, fmt.Errorf("ordering key %x of %s: %w", k.Hash, k.Account, err)
	}
	return h, true, nil
}

// joinOrder adds a delivery to its order. The delivery is queued immediately if the order has no
// head, or if it is the held head being replayed. Otherwise it waits.
func (ow *orderWriter) joinOrder(b *writeBatch, k Order, t turn) error {
	o, err := ow.orderAt(k)
	if err != nil {
		return err
	}
	if !o.hasHead {
		return ow.makeHead(b, o, t, t.due, t.number+1)
	}
	if o.head.held && o.head.number == t.number {
		if err := ow.unhold(b, o); err != nil {
			return err
		}
		return ow.makeHead(b, o, t, t.due, o.head.low)
	}
	if err := b.Set(appendTurn(nil, k, t.number), t.append(nil), nil); err != nil {
		return err
	}
	i, _ := slices.BinarySearchFunc(o.joined, t.number, compareTurn)
	o.joined = slices.Insert(o.joined, i, t)
	delete(o.removed, t.number)
	if t.number > o.head.low {
		return nil
	}
	o.head.low = t.number // a replayed delivery keeps its old number
	return ow.putHead(b, o)
}

func compareTurn(t turn, number uint64) int { return cmp.Compare(t.number, number) }

// makeHead makes a delivery the head of its order and queues it in its lane.
func (ow *orderWriter) makeHead(b *writeBatch, o *order, t turn, due int64, low uint64) error {
	o.hasHead = true
	o.head = orderHead{number: t.number, low: low, id: t.id, due: due}
	if err := ow.putHead(b, o); err != nil {
		return err
	}
	record, err := ow.pendingRecord(o.Account, t.id)
	if err != nil {
		return err
	}
	next := Requeued{Lane: Lane{o.Account, t.destination}, Position: Position{Due: due, ID: t.id, Attempt: t.attempt}}
	if next.URL, err = ow.enqueue(b, next.Lane, next.Position, record); err != nil {
		return err
	}
	b.turns = append(b.turns, next)
	return nil
}

func (ow *orderWriter) putHead(b *writeBatch, o *order) error {
	return b.Set(appendOrder(nil, keys.SpaceOrder, o.Order), o.head.append(nil), nil)
}

// leaveOrder removes a pending delivery from its order. If it was the head, the order advances.
func (ow *orderWriter) leaveOrder(b *writeBatch, k Order, number uint64, at int64) error {
	o, err := ow.orderAt(k)
	if err != nil {
		return err
	}
	if !o.hasHead || o.head.number != number {
		return ow.removeTurn(b, o, number)
	}
	return ow.advance(b, o, at)
}

// advance replaces a finished head with the next waiting delivery, if any.
func (ow *orderWriter) advance(b *writeBatch, o *order, at int64) error {
	next, ok, err := o.nextTurn(ow.db)
	if err != nil {
		return err
	}
	if !ok {
		o.hasHead = false
		return b.Delete(appendOrder(nil, keys.SpaceOrder, o.Order), nil)
	}
	if err := ow.removeTurn(b, o, next.number); err != nil {
		return err
	}
	return ow.makeHead(b, o, next, max(next.due, at), next.number+1)
}

func (ow *orderWriter) removeTurn(b *writeBatch, o *order, number uint64) error {
	if i, ok := slices.BinarySearchFunc(o.joined, number, compareTurn); ok {
		o.joined = slices.Delete(o.joined, i, i+1)
	}
	if o.removed == nil {
		o.removed = make(map[uint64]bool)
	}
	o.removed[number] = true
	return b.SingleDelete(appendTurn(nil, o.Order, number), nil)
}

// nextTurn returns the first waiting delivery as of this point in the batch.
func (o *order) nextTurn(db *pebbledb.DB) (t turn, ok bool, err error) {
	if len(o.joined) > 0 {
		t, ok = o.joined[0], true
	}
	// Start at low to skip the tombstones of earlier turns, which stay until they are compacted.
	it, err := db.NewIter(&pebble.IterOptions{
		LowerBound: appendTurn(nil, o.Order, o.head.low),
		UpperBound: keys.Successor(appendOrder(nil, keys.SpaceTurn, o.Order)),
	})
	if err != nil {
		return t, false, err
	}
	for valid := it.First(); valid; valid = it.Next() {
		number := binary.BigEndian.Uint64(it.Key()[keys.OrderBytes:])
		if ok && t.number <= number {
			break
		}
		if o.removed[number] {
			continue
		}
		var v []byte
		if v, err = it.ValueAndErr(); err == nil {
			t, err = decodeTurn(number, v)
		}
		ok = err == nil
		break
	}
	return t, ok, errors.Join(err, it.Error(), it.Close())
}

// endOrdered updates an order whose head has finished. A dead letter blocks the order unless it has
// SkipFailed. In all other cases the order advances.
func (ow *orderWriter) endOrdered(b *writeBatch, k Order, w *delivery.Row, rec *delivery.Record, status delivery.Status) error {
	if !ow.dir.Has(k.Account) {
		return nil // the account is being swept, and its orders with it
	}
	o, err := ow.orderAt(k)
	if err != nil {
		return err
	}
	if !status.Dead() || rec.SkipFailed {
		return ow.advance(b, o, w.UpdatedAt)
	}
	o.head.held, o.head.status, o.head.ended = true, status, w.UpdatedAt
	if err := ow.putHead(b, o); err != nil {
		return err
	}
	return b.Set(appendOrder(nil, keys.SpaceHeld, k), nil, nil)
}

func (ow *orderWriter) unhold(b *writeBatch, o *order) error {
	return b.Delete(appendOrder(nil, keys.SpaceHeld, o.Order), nil)
}

// release advances an order if the dead letter with the given number blocks it.
func (ow *orderWriter) release(b *writeBatch, k Order, number uint64, at int64) error {
	o, err := ow.orderAt(k)
	if err != nil || !o.hasHead || !o.head.held || o.head.number != number {
		return err
	}
	if err := ow.unhold(b, o); err != nil {
		return err
	}
	return ow.advance(b, o, at)
}

// applyReleaseOrder advances an order if its blocking dead letter no longer exists. The command has
// a batch of its own, so Pebble is up to date for that check.
func (ow *orderWriter) applyReleaseOrder(b *writeBatch, c *command.ReleaseOrder) error {
	if !ow.dir.Has(c.Account) {
		return nil // the account was deleted, and its waiting deliveries may be swept
	}
	k := Order{c.Account, c.Hash}
	o, err := ow.orderAt(k)
	if err != nil || !o.hasHead || !o.head.held {
		return err
	}
	p := o.head.place(k.Account)
	if _, err := findAt(ow.db, p); !errors.Is(err, pebble.ErrNotFound) {
		return err
	}
	return ow.release(b, k, c.Number, c.At)
}

// queuedAt returns the due time in the queue key of an ordered delivery's next attempt, or false if
// the delivery is not the head. next is the due time according to its row.
func (ow *orderWriter) queuedAt(k Order, w *delivery.Row, next int64) (due int64, ok bool, err error) {
	o, err := ow.orderAt(k)
	if err != nil || !o.hasHead || o.head.number != w.OrderNumber {
		return 0, false, err
	}
	return o.head.queuedAt(w, next), true, nil
}

// queuedAt returns the due time in the head's queue key. The first attempt of a retry budget may
// have waited in the order, and only the orderHead records that delay.
func (h *orderHead) queuedAt(w *delivery.Row, next int64) int64 {
	if w.Count == w.Base {
		return h.due
	}
	return next
}

// WaitsForOrder reports whether the delivery f is waiting for another with the same ordering key.
func (s *State) WaitsForOrder(a account.ID, f *Stored, orderingKey string) (bool, error) {
	if f.Status.Final() || f.Row.OrderNumber == 0 {
		return false, nil
	}
	h, ok, err := readOrderHead(s.db, Order{a, delivery.HashOrder(orderingKey)})
	if err != nil {
		return false, fmt.Errorf("state: %w", err)
	}
	return ok && h.number != f.Row.OrderNumber, nil
}

// Abandoned finds ordering keys that are blocked by a dead letter that no longer exists. It returns
// a command to release each, in which the caller must set At. It examines up to limit blocked keys
// after the given one, or from the start if after is zero. next is the cursor for the following
// call, and zero at the end.
func (s *State) Abandoned(after Order, limit int) (gone []command.ReleaseOrder, next Order, err error) {
	lower := []byte{keys.SpaceHeld}
	if after != (Order{}) {
		lower = append(appendOrder(nil, keys.SpaceHeld, after), 0)
	}
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: []byte{keys.SpaceHeld + 1}})
	if err != nil {
		return nil, next, fmt.Errorf("state: held ordering keys: %w", err)
	}
	n := 0
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var k Order
		if k, err = parseOrder(it.Key()); err != nil {
			break
		}
		var c command.ReleaseOrder
		var lost bool
		if c, lost, err = s.checkAbandoned(k); lost {
			gone = append(gone, c)
		}
		if n++; n == limit {
			next = k
			break
		}
	}
	if err := errors.Join(err, it.Error(), it.Close()); err != nil {
		return nil, next, fmt.Errorf("state: held ordering keys: %w", err)
	}
	return gone, next, nil
}

func (s *State) checkAbandoned(k Order) (c command.ReleaseOrder, lost bool, err error) {
	if !s.dir.Has(k.Account) {
		return c, false, nil // the sweep drops it
	}
	h, ok, err := readOrderHead(s.db, k)
	if err != nil || !ok || !h.held {
		return c, false, err // the order changed after the iterator was created
	}
	_, err = findAt(s.db, h.place(k.Account))
	if !errors.Is(err, pebble.ErrNotFound) {
		return c, false, err
	}
	return command.ReleaseOrder{Account: k.Account, Number: h.number, Hash: k.Hash}, true, nil
}
