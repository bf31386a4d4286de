package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A Report is the result of Verify.
type Report struct {
	Deliveries map[delivery.Status]int64 // in Pebble; excludes in-memory deliveries
	Bodies     int64                     // bodies stored separately from their rows
	Queued     int64                     // attempts in the lanes' disk queues
	Lanes      int64
	Waiting    int64   // deliveries that wait for others with their ordering key
	Held       int64   // ordering keys that a dead letter blocks
	Deleted    int64   // deleted accounts that are not fully swept
	Leaving    int64   // deliveries of those accounts; in no other count
	Findings   []error // inconsistencies, at most 100

	leavingPending int64
	queuedIn       map[Lane]int64
}

// maxFindings bounds a report on a badly damaged state.
const maxFindings = 100

func (r *Report) addFinding(format string, args ...any) {
	if len(r.Findings) < maxFindings {
		r.Findings = append(r.Findings, fmt.Errorf("state: "+format, args...))
	}
}

// Verify reads the whole state and checks its consistency. Every row must decode and match its key,
// and every body must match its checksum. The disk queue must hold exactly the next attempt of each
// pending delivery that is not waiting in an order, and the backlog rows must agree with it. The
// remaining data of deleted accounts is only counted.
//
// Inconsistencies are listed in the report. An error means that a read failed.
func (s *State) Verify() (Report, error) {
	r := Report{Deliveries: make(map[delivery.Status]int64), queuedIn: make(map[Lane]int64)}
	err := errors.Join(
		s.db.Scan([]byte{keys.SpaceRow}, []byte{keys.SpaceLateRow + 1}, func(key, value []byte) error {
			return s.verifyRow(&r, key, value)
		}),
		s.db.Scan([]byte{keys.SpaceBody}, []byte{keys.SpaceLateBody + 1}, func(key, _ []byte) error {
			if s.owned(&r, key) {
				r.Bodies++
			}
			return nil
		}),
		s.verifyOwned(&r, keys.SpaceKey),
		s.verifyOwned(&r, keys.SpaceDomain),
		s.verifyOwned(&r, keys.SpaceJob),
		s.verifyOwned(&r, keys.SpaceSetting),
		s.db.Scan([]byte{keys.SpaceQueue}, []byte{keys.SpaceQueue + 1}, func(key, _ []byte) error {
			return s.verifyQueued(&r, key)
		}),
		s.Lanes(func(Lane, Position) { r.Lanes++ }),
		s.verifyOrders(&r),
		s.verifyBacklogs(&r),
	)
	if err != nil {
		return r, err
	}
	r.Deleted = int64(len(s.dir.Deleted()))
	stored := r.Deliveries[delivery.Queued] + r.Deliveries[delivery.Retrying]
	if all := stored + r.leavingPending; all > s.Pending() {
		r.addFinding("%d pending deliveries are stored, but the total including in-memory deliveries is only %d", all, s.Pending())
	}
	if r.Queued+r.Waiting != stored {
		r.addFinding("%d attempts are queued and %d wait on ordering keys, for %d stored pending deliveries", r.Queued, r.Waiting, stored)
	}
	return r, nil
}

// verifyOwned checks that every key in a key space belongs to an account.
func (s *State) verifyOwned(r *Report, space byte) error {
	return s.db.Scan([]byte{space}, []byte{space + 1}, func(key, _ []byte) error {
		s.owned(r, key)
		return nil
	})
}

// owned reports whether a key belongs to an existing account. If not, it adds a finding, unless the
// account is being swept.
func (s *State) owned(r *Report, key []byte) bool {
	if len(key) < 9 {
		r.addFinding("key %x: malformed", key)
		return false
	}
	a := account.ID(binary.BigEndian.Uint64(key[1:]))
	if s.dir.Has(a) {
		return true
	}
	if !s.dir.IsDeleted(a) {
		r.addFinding("key %x: there is no account %s", key, a)
	}
	return false
}

func (s *State) verifyRow(r *Report, key, value []byte) error {
	if !s.owned(r, key) {
		r.Leaving++
		if key[0] == keys.SpaceRow && len(key) > 9 && !delivery.Status(key[9]).Final() {
			r.leavingPending++
		}
		return nil
	}
	var rec delivery.Record
	w, err := delivery.DecodeRow(value)
	if err == nil {
		err = w.DecodeRecord(&rec)
	}
	attempts, err2 := w.DecodeAttempts()
	if err := errors.Join(err, err2); err != nil {
		r.addFinding("row %x: %v", key, err)
		return nil
	}
	p := keys.Place{Account: account.ID(rec.Account), ID: rec.ID}
	if len(key) > 9 {
		p.Status = delivery.Status(key[9])
	}
	if !p.Status.Valid() {
		r.addFinding("row %x: no such status", key)
		return nil
	}
	p = keys.PlaceOf(p.Account, p.Status, p.ID, w.UpdatedAt)
	if !bytes.Equal(p.AppendRow(nil), key) {
		r.addFinding("row %x: its record belongs under %x", key, p.AppendRow(nil))
		return nil
	}
	r.Deliveries[p.Status]++
	f := Stored{Status: p.Status, Row: w, place: p}
	body, err := s.Body(&f)
	switch {
	case errors.Is(err, ErrNotFound) && p.Status.Final():
		// Retention may drop bodies before rows.
	case errors.Is(err, ErrNotFound):
		r.addFinding("pending delivery %s has no body", rec.ID)
	case err != nil:
		return err
	case delivery.BodyCRC(body) != rec.BodyCRC:
		r.addFinding("the body of %s does not match its checksum", rec.ID)
	}
	if w.OrderNumber != 0 {
		return s.verifyOrdered(r, &f, &rec, w.NextDue(&rec, attempts))
	}
	if p.Status.Final() {
		return nil
	}
	at := Lane{p.Account, rec.Destination()}
	next := Position{w.NextDue(&rec, attempts), rec.ID, uint32(len(attempts)) + 1}
	if b, ok := s.Backlog(at); ok && b.Name != lane.NameOf(&rec) {
		r.addFinding("the destination of %s is named %q, want %q", rec.ID, b.Name.Text, lane.NameOf(&rec).Text)
	}
	_, closer, err := s.db.Get(appendQueue(nil, at, next))
	if errors.Is(err, pebble.ErrNotFound) {
		r.addFinding("attempt %d of pending delivery %s is not queued", next.Attempt, rec.ID)
		return nil
	}
	if err != nil {
		return err
	}
	return closer.Close()
}

func (s *State) verifyQueued(r *Report, key []byte) error {
	l, p, ok := parseQueue(key)
	if ok {
		r.queuedIn[l]++
	}
	if !s.owned(r, key) {
		return nil
	}
	r.Queued++
	if !ok {
		r.addFinding("queue key %x: malformed", key)
		return nil
	}
	at := keys.Place{Account: l.Account, Status: delivery.Retrying, ID: p.ID}
	if p.Attempt == 1 {
		at.Status = delivery.Queued
	}
	_, closer, err := s.db.Get(at.AppendRow(nil))
	if p.Attempt == 1 && errors.Is(err, pebble.ErrNotFound) { // replayed after an early cancellation
		at.Status = delivery.Retrying
		_, closer, err = s.db.Get(at.AppendRow(nil))
	}
	if errors.Is(err, pebble.ErrNotFound) {
		r.addFinding("attempt %d of %s is queued, and no such delivery is pending", p.Attempt, p.ID)
		return nil
	}
	if err != nil {
		return err
	}
	return closer.Close()
}

// verifyBacklogs compares the backlog rows with the counts from the disk queue. It skips a state
// whose format version has no such rows.
func (s *State) verifyBacklogs(r *Report) error {
	if s.backlogs.unwritten() {
		return nil
	}
	err := s.eachBacklog(func(l Lane, b Backlog) error {
		if n := r.queuedIn[l]; n != b.Pending {
			r.addFinding("destination %x of %s (%s) has %d attempts queued, its row says %d", l.Destination, l.Account, b.Name.Text, n, b.Pending)
		}
		delete(r.queuedIn, l)
		return nil
	})
	for l, n := range r.queuedIn {
		r.addFinding("destination %x of %s has %d attempts queued and no row", l.Destination, l.Account, n)
	}
	return err
}

// VerifyFiles checks the checksum of every block, and returns an error for each file that fails.
// It covers blocks that [State.Verify] does not read, such as filters and idempotency keys.
// The state must be opened with ReadOnly or NoCompactions.
func (s *State) VerifyFiles() []error { return s.db.VerifyFiles() }
