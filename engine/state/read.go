package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// ErrNotFound means that a delivery does not exist or belongs to another account.
var ErrNotFound = errors.New("state: not found")

// A Stored is a delivery's status and row. [State.Body] returns its body.
type Stored struct {
	Status delivery.Status
	Row    delivery.Row
	place  keys.Place

	message *command.Message // of an in-memory delivery; see [State.Payload]
}

// Find finds a delivery of an account.
//
// It cannot miss a delivery that is moving. Find reads memory before Pebble, and the applier
// commits to Pebble before it removes from memory. A move within Pebble is one batch, so a snapshot
// sees either the old or the new row.
func (s *State) Find(a account.ID, id delivery.ID) (Stored, error) {
	if owner, f, ok := s.inMemory.get(id); ok {
		if owner != a {
			return Stored{}, ErrNotFound
		}
		return f, nil
	}
	snap := s.db.NewSnapshot()
	defer snap.Close()
	return findStored(snap, a, id)
}

// findStored finds a delivery of an account in Pebble.
func findStored(r pebble.Reader, a account.ID, id delivery.ID) (Stored, error) {
	for _, st := range [...]delivery.Status{
		delivery.Delivered, delivery.Retrying, delivery.DeadLetter,
		delivery.Queued, delivery.Rejected, delivery.Canceled,
	} {
		f, err := findAt(r, keys.Place{Account: a, Status: st, ID: id})
		if !errors.Is(err, pebble.ErrNotFound) {
			return f, err
		}
	}
	return findLate(r, a, id)
}

// findLate looks under the days on which deliveries of the account ended late. It begins with the
// day of the id, because most deliveries end soon, and dead letters may span years.
func findLate(r pebble.Reader, a account.ID, id delivery.ID) (Stored, error) {
	prefix := keys.AppendAccount(nil, keys.SpaceLateRow, a)
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: keys.Successor(prefix)})
	if err != nil {
		return Stored{}, fmt.Errorf("state: late rows: %w", err)
	}
	defer it.Close() // the error of each seek is checked
	const noDay = math.MaxUint32
	for day := keys.DayOf(id.UnixMilli()); day != noDay; {
		next := uint32(noDay)
		for _, st := range finalStatuses {
			wanted := keys.Place{Account: a, Status: st, Late: true, Day: day, ID: id}
			if !it.SeekGE(wanted.AppendRow(nil)) {
				if err := it.Error(); err != nil {
					return Stored{}, err
				}
				break
			}
			if found, _ := keys.ParseRow(it.Key()); found == wanted {
				return findAt(r, wanted)
			} else if found.Status == st {
				next = min(next, max(found.Day, day+1))
			}
		}
		day = next
	}
	return Stored{}, ErrNotFound
}

func findAt(r pebble.Reader, p keys.Place) (Stored, error) {
	b, err := pebbledb.GetFrom(r, p.AppendRow(nil))
	if err != nil {
		return Stored{}, err
	}
	w, err := delivery.DecodeRow(b)
	if err != nil {
		return Stored{}, fmt.Errorf("state: row of %s: %w", p.ID, err)
	}
	return Stored{Status: p.Status, Row: w, place: p}, nil
}

// Body returns the body of a delivery that Find returned. It returns [ErrNotFound] if the delivery
// has moved since, or if retention has dropped the body.
func (s *State) Body(f *Stored) ([]byte, error) { return bodyOf(s.db, f) }

func bodyOf(r pebble.Reader, f *Stored) ([]byte, error) {
	if f.Row.HasBody {
		return f.Row.Body, nil
	}
	b, err := pebbledb.GetFrom(r, f.place.AppendBody(nil))
	if errors.Is(err, pebble.ErrNotFound) {
		err = ErrNotFound
	}
	return b, err
}

// FindPending returns a pending delivery whose next attempt has number n, and its body. It returns
// [ErrNotFound] if the delivery has finished or that attempt is already recorded.
func (s *State) FindPending(a account.ID, id delivery.ID, n uint32) (Stored, []byte, error) {
	if n == 1 {
		if owner, f, ok := s.inMemory.get(id); ok && owner == a {
			return f, f.Row.Body, nil
		}
	}
	f, body, err := findPending(s.db, a, id, n)
	if !errors.Is(err, errNoBody) {
		return f, body, err
	}
	// Either the delivery was cancelled between the two reads, or the state is damaged. A snapshot
	// distinguishes the two, but costs too much to take for every attempt.
	snap := s.db.NewSnapshot()
	defer snap.Close()
	return findPending(snap, a, id, n)
}

// FindPendingRow is like FindPending, but leaves the body to [State.Body].
func (s *State) FindPendingRow(a account.ID, id delivery.ID, n uint32) (Stored, error) {
	if n == 1 {
		if owner, f, ok := s.inMemory.get(id); ok && owner == a {
			return f, nil
		}
	}
	return findPendingRow(s.db, a, id, n)
}

// errNoBody deliberately does not wrap [ErrNotFound]. In a snapshot, a missing body means damage
// and must not pass for a finished delivery.
var errNoBody = errors.New("a pending delivery has no body")

// pendingStatuses are in the order in which a delivery passes through them.
var pendingStatuses = [...]delivery.Status{delivery.Queued, delivery.Retrying}

// finalStatuses are the other statuses.
var finalStatuses = slices.DeleteFunc(slices.Clone(delivery.Statuses[:]), func(s delivery.Status) bool { return !s.Final() })

// placeBefore returns where a stored delivery normally is until its attempt n is recorded.
func placeBefore(a account.ID, id delivery.ID, n int) keys.Place {
	p := keys.Place{Account: a, Status: delivery.Retrying, ID: id}
	if n == 1 {
		p.Status = delivery.Queued
	}
	return p
}

func findPendingRow(r pebble.Reader, a account.ID, id delivery.ID, n uint32) (Stored, error) {
	p := placeBefore(a, id, int(n))
	f, err := findAt(r, p)
	if n == 1 && errors.Is(err, pebble.ErrNotFound) { // replayed after an early cancellation
		p.Status = delivery.Retrying
		f, err = findAt(r, p)
	}
	if errors.Is(err, pebble.ErrNotFound) || err == nil && f.Row.Count != int(n)-1 {
		return Stored{}, ErrNotFound
	}
	return f, err
}

func findPending(r pebble.Reader, a account.ID, id delivery.ID, n uint32) (Stored, []byte, error) {
	f, err := findPendingRow(r, a, id, n)
	if err != nil {
		return Stored{}, nil, err
	}
	body, err := bodyOf(r, &f)
	if errors.Is(err, ErrNotFound) {
		err = fmt.Errorf("state: %s: %w", id, errNoBody)
	}
	return f, body, err
}

// lateDays returns the days from first on under which an account has late deliveries of a status.
func lateDays(r pebble.Reader, a account.ID, st delivery.Status, first uint32) ([]uint32, error) {
	prefix := keys.LateRows(a, st)
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: keys.Successor(prefix)})
	if err != nil {
		return nil, fmt.Errorf("state: late days: %w", err)
	}
	var days []uint32
	for ok := it.SeekGE(binary.BigEndian.AppendUint32(slices.Clip(prefix), first)); ok; {
		key := it.Key()
		if len(key) != len(prefix)+4+16 {
			return nil, errors.Join(fmt.Errorf("state: key %x: malformed", key), it.Close())
		}
		day := binary.BigEndian.Uint32(key[len(prefix):])
		days = append(days, day)
		ok = it.SeekGE(keys.Successor(key[:len(prefix)+4]))
	}
	return days, it.Close()
}
