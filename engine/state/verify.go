package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A Report is the result of Verify.
type Report struct {
	Deliveries map[delivery.Status]int64 // in Pebble; excludes in-memory deliveries
	Bodies     int64                     // bodies stored separately from their rows
	Queued     int64                     // attempts in the lanes' disk queues
	Lanes      int64
	Waiting    int64   // deliveries that wait for their ordering key or in a named queue
	Held       int64   // ordering keys that a dead letter blocks
	Deleted    int64   // deleted accounts that are not fully swept
	Leaving    int64   // deliveries of those accounts; in no other count
	Findings   []error // inconsistencies, at most 100

	Messages, MessageAttempts int64 // in the history of applications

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

// VerifyFiles checks the checksum of every block, and returns an error for each file that fails.
// It covers blocks that [State.Verify] does not read, such as filters and idempotency keys.
// The state must be opened with ReadOnly or NoCompactions.
func (s *State) VerifyFiles() []error { return s.db.VerifyFiles() }

// A verifier runs one consistency check of the state.
type verifier struct {
	*State
	report Report

	queueNames map[OrderID]string // by account and hash, which is all that a turn has
	turnsDue   map[OrderID]int64  // the turns that each named queue counts, less those found
	laneTurns  map[Lane]int64     // the turns of ordering keys
}

// Verify reads the whole state and checks its consistency. Every row must decode and match its key,
// and every body must match its checksum. The disk queue must hold exactly the next attempt of each
// pending delivery that is not waiting in an order, and the backlog rows must agree with it. The
// remaining data of deleted accounts is only counted.
//
// Inconsistencies are listed in the report. An error means that a read failed.
func (s *State) Verify() (Report, error) {
	v := &verifier{State: s}
	v.report = Report{Deliveries: make(map[delivery.Status]int64), queuedIn: make(map[Lane]int64)}
	err := errors.Join(
		v.db.Scan([]byte{keys.SpaceRow}, []byte{keys.SpaceLateRow + 1}, v.verifyRow),
		v.db.Scan([]byte{keys.SpaceBody}, []byte{keys.SpaceLateBody + 1}, func(key, _ []byte) error {
			if v.owned(key) {
				v.report.Bodies++
			}
			return nil
		}),
		v.verifyOwned(keys.SpaceKey),
		v.verifyOwned(keys.SpaceDomain),
		v.verifyOwned(keys.SpaceJob),
		v.verifyOwned(keys.SpaceSetting),
		v.verifyRecords(),
		v.db.Scan([]byte{keys.SpaceQueue}, []byte{keys.SpaceQueue + 1}, v.verifyQueued),
		v.Lanes(func(Lane, Position) { v.report.Lanes++ }),
		v.verifyOrders(),
		v.verifyHistory(),
		v.verifyBacklogs(),
	)
	if err != nil {
		return v.report, err
	}
	v.report.Deleted = int64(len(v.dir.Deleted()))
	stored := v.report.Deliveries[delivery.Queued] + v.report.Deliveries[delivery.Retrying]
	if all := stored + v.report.leavingPending; all > v.pending.Load() {
		v.report.addFinding("%d pending deliveries are stored, but the total including in-memory deliveries is only %d", all, v.pending.Load())
	}
	if v.report.Queued+v.report.Waiting != stored {
		v.report.addFinding("%d attempts are queued and %d wait on ordering keys or in named queues, for %d stored pending deliveries", v.report.Queued, v.report.Waiting, stored)
	}
	return v.report, nil
}

// verifyOwned checks that every key in a key space belongs to an account.
func (v *verifier) verifyOwned(space byte) error {
	return v.db.Scan([]byte{space}, []byte{space + 1}, func(key, _ []byte) error {
		v.owned(key)
		return nil
	})
}

// owned reports whether a key belongs to an existing account. If not, it adds a finding, unless the
// account is being swept.
func (v *verifier) owned(key []byte) bool {
	if len(key) < 9 {
		v.report.addFinding("key %x: malformed", key)
		return false
	}
	a := account.ID(binary.BigEndian.Uint64(key[1:]))
	if v.dir.Has(a) {
		return true
	}
	if !v.dir.IsDeleted(a) {
		v.report.addFinding("key %x: there is no account %s", key, a)
	}
	return false
}

func (v *verifier) verifyRow(key, value []byte) error {
	if !v.owned(key) {
		v.report.Leaving++
		if key[0] == keys.SpaceRow && len(key) > 9 && !delivery.Status(key[9]).Final() {
			v.report.leavingPending++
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
		v.report.addFinding("row %x: %v", key, err)
		return nil
	}
	p := keys.Place{Account: account.ID(rec.Account), ID: rec.ID}
	if len(key) > 9 {
		p.Status = delivery.Status(key[9])
	}
	if !p.Status.Valid() {
		v.report.addFinding("row %x: no such status", key)
		return nil
	}
	p = keys.PlaceOf(p.Account, p.Status, p.ID, w.UpdatedAt)
	if !bytes.Equal(p.AppendRow(nil), key) {
		v.report.addFinding("row %x: its record belongs under %x", key, p.AppendRow(nil))
		return nil
	}
	v.report.Deliveries[p.Status]++
	f := Stored{Status: p.Status, Row: w, place: p}
	body, err := bodyOf(v.db, &f)
	switch {
	case errors.Is(err, ErrNotFound) && p.Status.Final():
		// Retention may drop bodies before rows.
	case errors.Is(err, ErrNotFound):
		v.report.addFinding("pending delivery %s has no body", rec.ID)
	case err != nil:
		return err
	case delivery.BodyCRC(body) != rec.BodyCRC:
		v.report.addFinding("the body of %s does not match its checksum", rec.ID)
	}
	if slices.ContainsFunc(attempts, func(at delivery.Attempt) bool { return at.Revision > w.Amended.Revision() }) {
		v.report.addFinding("%s has an attempt of a later revision than its own, %d", rec.ID, w.Amended.Revision())
	}
	if w.OrderNumber != 0 {
		return v.verifyOrdered(&f, &rec, w.NextDue(&rec, attempts))
	}
	if p.Status.Final() {
		return nil
	}
	if err := v.verifyHold(&rec, w.NextDue(&rec, attempts)); err != nil {
		return err
	}
	at := Lane{p.Account, rec.Destination()}
	next := Position{w.NextDue(&rec, attempts), rec.ID, uint32(len(attempts)) + 1}
	if b, ok := v.backlogs.get(at); ok && b.Name != lane.NameOf(&rec) {
		v.report.addFinding("the destination of %s is named %q, want %q", rec.ID, b.Name.Text, lane.NameOf(&rec).Text)
	}
	queued, err := v.db.Has(appendQueue(nil, at, next))
	if err == nil && !queued {
		v.report.addFinding("attempt %d of pending delivery %s is not queued", next.Attempt, rec.ID)
	}
	return err
}

func (v *verifier) verifyQueued(key, value []byte) error {
	l, p, ok := parseQueue(key)
	if ok {
		v.report.queuedIn[l]++
	}
	if !v.owned(key) {
		return nil
	}
	v.report.Queued++
	if !ok {
		v.report.addFinding("queue key %x: malformed", key)
		return nil
	}
	url, err := queuedURL(v.db, l, p, nil) // from the record
	switch {
	case errors.Is(err, wire.ErrMalformed): // verifyRow reports it
	case err != nil:
		return err
	case url == 0:
		v.report.addFinding("attempt %d of %s is queued, and no such delivery is pending", p.Attempt, p.ID)
	case len(value) == 8 && binary.BigEndian.Uint64(value) != url:
		v.report.addFinding("attempt %d of %s is queued for another URL than its target", p.Attempt, p.ID)
	}
	return nil
}

// verifyBacklogs compares the backlog rows with the counts from the disk queue. It skips a state
// whose format version has no such rows.
func (v *verifier) verifyBacklogs() error {
	if v.backlogs.unwritten() {
		return nil
	}
	err := v.eachBacklog(func(l Lane, b Backlog) error {
		if n := v.report.queuedIn[l]; n != b.Pending {
			v.report.addFinding("destination %x of %s (%s) has %d attempts queued, its row says %d", l.Destination, l.Account, b.Name.Text, n, b.Pending)
		}
		delete(v.report.queuedIn, l)
		return nil
	})
	for l, n := range v.report.queuedIn {
		v.report.addFinding("destination %x of %s has %d attempts queued and no row", l.Destination, l.Account, n)
	}
	return err
}
