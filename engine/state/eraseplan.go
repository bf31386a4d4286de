package state

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// The bounds of a step, so that neither planning nor applying it takes long.
const (
	eraseStepMessages = 256
	eraseStepRows     = 1024 // attempts and deliveries that its messages change, about
	eraseStepScan     = 8192 // rows that it reads in search of the application's deliveries
)

// An erasePlan is the position of [PlanErase]: first among the messages, then among the rows.
type erasePlan struct {
	state        *State
	account      account.ID
	app          fanout.ID
	since, until delivery.ID

	from         delivery.ID // the next message
	messagesDone bool
	row          []byte // the next row
}

// PlanErase returns a function that yields the steps which erase an application's messages with ids
// in [since, until), without their time. A zero until is no bound. A step may be empty; more is
// false with the last one. Planning reads the rows that a step changes, so it fails if they are
// damaged.
func PlanErase(s *State, a account.ID, app fanout.ID, since, until delivery.ID) func() (step command.Erase, more bool, err error) {
	p := &erasePlan{state: s, account: a, app: app, since: since, until: cmp.Or(until, delivery.MakeID(math.MaxUint64, 0)), from: since}
	return func() (command.Erase, bool, error) {
		c := command.Erase{Account: a}
		if !p.messagesDone {
			err := p.addMessages(&c)
			return c, true, err
		}
		more, err := p.addDeliveries(&c)
		return c, more, err
	}
}

func (p *erasePlan) addMessages(c *command.Erase) error {
	ids, next, err := p.state.History().MessagesOfApp(p.account, p.app, p.from, eraseStepMessages)
	if n, _ := slices.BinarySearchFunc(ids, p.until, compareIDs); n < len(ids) {
		ids, next = ids[:n], delivery.ID{}
	}
	total := 0
	for i := 0; i < len(ids) && err == nil; i++ {
		if total >= eraseStepRows {
			next = ids[i]
			break
		}
		var rows int
		var erased bool
		if rows, erased, err = p.state.probeMessage(p.account, ids[i]); errors.Is(err, fanout.ErrNotFound) {
			err = nil // an index entry may outlive its message
		} else if !erased {
			c.Messages, total = append(c.Messages, ids[i]), total+rows
		}
	}
	p.from, p.messagesDone = next, next.IsZero()
	return err
}

// addDeliveries adds the finished deliveries with responses whose messages retention may have
// dropped. A dead letter can outlive its message.
func (p *erasePlan) addDeliveries(c *command.Erase) (more bool, err error) {
	complete, err := p.state.History().CompleteFrom(p.account)
	since := slices.MaxFunc([]delivery.ID{p.since, p.beforeCreation()}, compareIDs)
	if err != nil || compareIDs(complete, since) <= 0 {
		return false, err
	}
	if compareIDs(p.until, complete) < 0 {
		complete = p.until
	}
	var buckets [][]byte
	err = p.state.eachFinished(p.account, func(bucket []byte) error {
		if bucket[0] == keys.SpaceRow || bucket[0] == keys.SpaceLateRow {
			buckets = append(buckets, bucket)
		}
		return nil
	})
	slices.SortFunc(buckets, bytes.Compare)
	full, scanned := errors.New("the step is full"), 0
	visit := func(key, value []byte) error {
		scanned++
		if scanned > eraseStepScan || len(c.Deliveries) == eraseStepMessages {
			p.row = bytes.Clone(key)
			return full
		}
		return p.addDelivery(c, value)
	}
	for i := 0; i < len(buckets) && err == nil; i++ {
		lower := slices.MaxFunc([][]byte{p.row, slices.Concat(buckets[i], since[:])}, bytes.Compare)
		if upper := slices.Concat(buckets[i], complete[:]); bytes.Compare(lower, upper) < 0 {
			err = p.state.db.Scan(lower, upper, visit)
		}
	}
	if errors.Is(err, full) {
		return true, nil
	}
	return false, err
}

// beforeCreation returns an id below those of the application's deliveries. It is zero unless the
// application's id has a plausible time.
func (p *erasePlan) beforeCreation() delivery.ID {
	const clockMargin = time.Hour // the clock may have been corrected, or be another server's
	id, hasTime := p.app.Short()
	if !hasTime || id.Time().After(time.Now()) {
		return delivery.ID{}
	}
	return delivery.FirstID(id.Time().Add(-clockMargin))
}

func (p *erasePlan) addDelivery(c *command.Erase, row []byte) error {
	w, err := delivery.DecodeRow(row)
	if err != nil || !delivery.HasParts(w.Record) {
		return err
	}
	var rec delivery.Record
	if err := w.DecodeRecord(&rec); err != nil || !rec.OfMessage() || rec.Message.App != p.app {
		return err
	}
	attempts, err := w.DecodeAttempts()
	if slices.ContainsFunc(attempts, func(at delivery.Attempt) bool { return hasResponse(&at) }) {
		c.Deliveries = append(c.Deliveries, rec.ID)
	}
	return err
}
