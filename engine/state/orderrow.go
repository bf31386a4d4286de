package state

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// An OrderID identifies the deliveries of an account that share an ordering key or a named queue.
type OrderID struct {
	Account account.ID
	Hash    delivery.OrderHash
	name    string // of the queue; empty for an ordering key
}

func orderOf(a account.ID, rec *delivery.Record) OrderID {
	if rec.Queue != "" {
		return queueOrder(a, rec.Queue)
	}
	return OrderID{Account: a, Hash: delivery.HashOrder(rec.OrderingKey)}
}

// queueOrder returns the order of a named queue. It has the half of the SHA-256 that ordering keys
// leave unused, so that no key shares its turns.
func queueOrder(a account.ID, name string) OrderID {
	sum := sha256.Sum256([]byte(name))
	return OrderID{a, delivery.OrderHash(sum[16:]), name}
}

// isQueue reports whether the order is a named queue.
func (k OrderID) isQueue() bool { return k.name != "" }

// describe names the order in an error.
func (k OrderID) describe() string {
	if k.isQueue() {
		return fmt.Sprintf("queue %q of %s", k.name, k.Account)
	}
	return fmt.Sprintf("ordering key %x of %s", k.Hash, k.Account)
}

// rowKey returns the key of the order's row.
func (k OrderID) rowKey() []byte {
	if k.isQueue() {
		return keys.AppendNamedQueue(nil, k.Account, k.name)
	}
	return appendOrder(nil, keys.SpaceOrder, k)
}

func appendOrder(dst []byte, space byte, k OrderID) []byte {
	return keys.AppendOrder(dst, space, k.Account, k.Hash)
}

func appendTurn(dst []byte, k OrderID, number uint64) []byte {
	return keys.AppendTurn(dst, k.Account, k.Hash, number)
}

func parseOrder(key []byte) (k OrderID, err error) {
	k.Account, k.Hash, err = keys.ParseOrder(key)
	return k, err
}

// An orderRow is the stored state of an order. An ordering key has a row only while it has a head,
// and stores only that head and low.
type orderRow struct {
	heads []orderHead
	low   uint64 // lower bound for the numbers of the turns

	// For a named queue.
	queue  lane.Queue // without Active
	turned int64      // when the last turn came, Unix milliseconds
}

// An orderHead is a delivery whose turn has come, or the dead letter that blocks an ordering key.
// Deliveries are numbered when they are applied, because ids follow a clock that may step back.
type orderHead struct {
	number uint64
	id     delivery.ID
	due    int64 // due time of the retry budget's first attempt, Unix milliseconds

	held   bool            // the head is a dead letter that blocks the order
	status delivery.Status // only if held
	ended  int64           // only if held, Unix milliseconds
}

// place returns the place of a held head's row.
func (h *orderHead) place(a account.ID) keys.Place { return keys.PlaceOf(a, h.status, h.id, h.ended) }

// queuedAt returns the due time of the head's next attempt. next is that time according to its row.
// The first attempt of a retry budget may have waited in the order, which only the head records.
func (h *orderHead) queuedAt(w *delivery.Row, next int64) int64 {
	if w.Count == w.Base {
		return h.due
	}
	return next
}

// head returns the head with a number, or nil.
func (r *orderRow) head(number uint64) *orderHead {
	for i := range r.heads {
		if r.heads[i].number == number {
			return &r.heads[i]
		}
	}
	return nil
}

// blocker returns the dead letter that blocks an ordering key, or nil.
func (r *orderRow) blocker() *orderHead {
	if len(r.heads) == 1 && r.heads[0].held {
		return &r.heads[0]
	}
	return nil
}

// hasRoom reports whether another delivery may become a head.
func (r *orderRow) hasRoom() bool {
	return !r.queue.Paused && len(r.heads) < max(r.queue.Parallelism, 1)
}

// turns returns the number of deliveries that wait for their turn in a named queue.
func (r *orderRow) turns() int64 { return r.queue.Lag - int64(len(r.heads)) }

// outsideLanes returns how many heads of a named queue are in no lane's disk queue.
func (r *orderRow) outsideLanes() int64 {
	if r.queue.Paused {
		return int64(len(r.heads))
	}
	return 0
}

// view returns a named queue as its readers see it.
func (r *orderRow) view() lane.Queue {
	q := r.queue
	q.Active = len(r.heads)
	return q
}

// queueRowVersion is the first byte of a named queue's row.
const queueRowVersion = 1

func (r *orderRow) append(dst []byte, k OrderID) []byte {
	if !k.isQueue() {
		h := &r.heads[0]
		dst = binary.AppendUvarint(binary.AppendUvarint(wire.AppendBool(dst, h.held), h.number), r.low)
		dst = binary.AppendVarint(append(dst, h.id[:]...), h.due)
		if h.held {
			dst = binary.AppendVarint(append(dst, byte(h.status)), h.ended)
		}
		return dst
	}
	q := &r.queue
	dst = wire.AppendBool(binary.AppendUvarint(append(dst, queueRowVersion), uint64(q.Parallelism)), q.Paused)
	for _, n := range [...]int64{q.Lag, q.CreatedAt.UnixMilli(), q.UpdatedAt.UnixMilli(), r.turned} {
		dst = binary.AppendVarint(dst, n)
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, r.low), uint64(len(r.heads)))
	for _, h := range r.heads {
		dst = binary.AppendVarint(append(binary.AppendUvarint(dst, h.number), h.id[:]...), h.due)
	}
	if q.KeyID != 0 { // only under protocol.Release0_4
		dst = binary.BigEndian.AppendUint64(dst, q.KeyID)
	}
	return dst
}

func decodeOrderRow(k OrderID, b []byte) (row orderRow, err error) {
	r := wire.NewReader(b)
	if k.isQueue() {
		row.readQueue(&r, k.name)
	} else {
		row.readKey(&r)
	}
	if len(r.Rest()) > 0 {
		r.Fail()
	}
	if r.Err() != nil {
		return orderRow{}, fmt.Errorf("%s: %w", k.describe(), r.Err())
	}
	return row, nil
}

func (r *orderRow) readKey(from *wire.Reader) {
	h := orderHead{held: from.Bool(), number: from.Uvarint()}
	r.low = from.Uvarint()
	copy(h.id[:], from.Fixed(len(h.id)))
	h.due = from.Varint()
	if h.held {
		if h.status, h.ended = delivery.Status(from.Byte()), from.Varint(); !h.status.Dead() {
			from.Fail()
		}
	}
	r.heads = []orderHead{h}
}

func (r *orderRow) readQueue(from *wire.Reader, name string) {
	if from.Byte() != queueRowVersion {
		from.Fail()
	}
	r.queue = lane.Queue{
		Name: name, Parallelism: from.Int(lane.MaxQueueParallelism), Paused: from.Bool(), Lag: from.Varint(),
		CreatedAt: time.UnixMilli(from.Varint()).UTC(), UpdatedAt: time.UnixMilli(from.Varint()).UTC(),
	}
	r.turned, r.low = from.Varint(), from.Uvarint()
	r.heads = make([]orderHead, from.Int(lane.MaxQueueParallelism))
	for i := range r.heads {
		h := &r.heads[i]
		h.number = from.Uvarint()
		copy(h.id[:], from.Fixed(len(h.id)))
		h.due = from.Varint()
	}
	if len(from.Rest()) > 0 {
		if r.queue.KeyID = from.Uint64(); r.queue.KeyID == 0 {
			from.Fail()
		}
	}
}

// readOrderRow returns the row of an order, which is zero if it has none.
func readOrderRow(r pebble.Reader, k OrderID) (row orderRow, exists bool, err error) {
	v, err := pebbledb.GetFrom(r, k.rowKey())
	if errors.Is(err, pebble.ErrNotFound) {
		return row, false, nil
	}
	if err != nil {
		return row, false, fmt.Errorf("%s: %w", k.describe(), err)
	}
	row, err = decodeOrderRow(k, v)
	return row, err == nil, err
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

// eachTurn calls fn with an order's stored turns from a number on, until it returns false. Callers
// start at orderRow.low to skip the tombstones of earlier turns, which stay until they are compacted.
func eachTurn(db *pebbledb.DB, k OrderID, from uint64, fn func(turn) (more bool)) error {
	it, err := db.NewIter(&pebble.IterOptions{
		LowerBound: appendTurn(nil, k, from),
		UpperBound: keys.Successor(appendOrder(nil, keys.SpaceTurn, k)),
	})
	if err != nil {
		return err
	}
	for valid := it.First(); valid; valid = it.Next() {
		var v []byte
		var t turn
		if v, err = it.ValueAndErr(); err == nil {
			t, err = decodeTurn(binary.BigEndian.Uint64(it.Key()[keys.OrderBytes:]), v)
		}
		if err != nil || !fn(t) {
			break
		}
	}
	return errors.Join(err, it.Error(), it.Close())
}
