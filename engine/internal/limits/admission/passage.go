package admission

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
)

// MaxPartUnits bounds the part of a batch that is committed together: 512 small sends. A frame
// holding all of a large batch would delay every send behind it.
const MaxPartUnits = 32

const (
	// batchWait is the longest that a batch waits to begin. It outlasts a burst of about 100,000 sends
	// on two cores, and leaves time within the 15 seconds for which Svix's libraries wait.
	batchWait = 5 * time.Second

	// passageWait is for how long after its beginning the throttle can pause a batch. Without a pause, large
	// batches would push their deliveries through the disk.
	passageWait = 2 * time.Second
)

// A Passage takes one batch through the gate, part by part. It is for one goroutine.
//
// A batch can be refused only before it begins. Only one new batch of an account is in its queue, and
// the others wait in a line, so that the account's single sends do not wait for them. The parts of the
// batches that have begun queue like single sends, but always ahead of that new batch.
type Passage struct {
	gate    *Gate
	permit  Permit
	began   time.Time
	hasPart bool // a part has used the permit
}

// EnterBatch waits until a batch of that many sends and body bytes may begin. The caller must call
// Leave. The error wraps ErrBusy.
func (g *Gate) EnterBatch(ctx context.Context, a account.ID, sends, bytes int) (*Passage, error) {
	arrived, line := time.Now(), g.lineOf(a)
	if err := g.waitInLine(line); err != nil {
		return nil, err
	}
	defer func() { <-line }()
	permit, err := g.enter(ctx, a, min(UnitsOf(sends, bytes), MaxPartUnits), batchWait-time.Since(arrived), true)
	if err != nil {
		return nil, err
	}
	return &Passage{gate: g, permit: permit, began: time.Now()}, nil
}

func (g *Gate) lineOf(a account.ID) chan struct{} {
	s := g.lockShare(a)
	defer g.mu.Unlock()
	if s.line == nil {
		s.line = make(chan struct{}, 1)
	}
	return s.line
}

// waitInLine sends a value to line. A channel serves its senders in the order of their arrival. It needs no
// context, because the end of one also ends the waits at the gate, and so empties the line.
func (g *Gate) waitInLine(line chan<- struct{}) error {
	g.inLine.Add(1)
	defer g.inLine.Add(-1)
	select {
	case line <- struct{}{}:
		return nil
	case <-time.After(batchWait):
		return errNotAdmitted
	}
}

// AdmitPart waits for the turn of the next part, which replaces the one before. If the turn does not
// come in time, the part overdraws the gate's units.
func (p *Passage) AdmitPart(ctx context.Context, units int) {
	isCovered := !p.hasPart && units <= p.permit.units
	p.hasPart = true
	if isCovered || p.awaitTurn(ctx, units) == nil {
		return
	}
	s := p.gate.lockShare(p.permit.share.account)
	defer p.gate.mu.Unlock()
	p.gate.admit(s, units)
	p.permit = Permit{share: s, units: units}
}

// awaitTurn exchanges the permit. After an error, the passage holds no units.
func (p *Passage) awaitTurn(ctx context.Context, units int) error {
	g := p.gate
	s := g.lockShare(p.permit.share.account)
	w, err := g.queue(s, units)
	if s.newBatch != nil {
		s.unlink(s.newBatch)
		s.push(s.newBatch)
	}
	g.release(p.permit) // under the same lock, or a new batch would take the units
	g.grant()
	patience := passageWait - time.Since(p.began)
	if !s.held { // overdrawing would finish no batch sooner, and keep the account's single sends out
		patience = max(patience, gateWait)
	}
	g.mu.Unlock()
	if err != nil {
		return err
	}
	permit, err := g.wait(ctx, w, patience)
	if err == nil {
		p.permit = permit
	}
	return err
}

// Leave ends the batch.
func (p *Passage) Leave() { p.gate.Leave(p.permit) }
