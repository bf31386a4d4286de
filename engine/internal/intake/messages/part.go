package messages

import (
	"cmp"
	"context"
	"errors"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/limits/admission"
	"github.com/harepost/harepost/internal/tracing"
)

// A part has the messages of a batch that pass the gate together.
type part struct {
	items             []*item
	deliveries, bytes int

	prepared []*item // those that hold their keys, and wait for commit
	commands []core.Command
}

type item struct {
	request *Request
	draft   draft
	span    *tracing.Span // nil unless it is sampled
}

// add adds a request to the part. If the part is full, add first creates its messages.
func (b *batch) add(ctx context.Context, i int) {
	it, p := &item{request: &b.requests[i]}, &b.part
	endpoints, err := b.draft(i, &it.draft)
	if err = cmp.Or(b.refusal, err); err != nil {
		b.refuse(it.request, err)
		return
	}
	d := it.draft.choose(endpoints, b.service.core)
	deliveries, bytes := max(len(d.endpoints)+len(d.polled), 1), len(d.message.Payload)
	if admission.UnitsOf(p.deliveries+deliveries, p.bytes+bytes) > admission.MaxPartUnits {
		b.createPart(ctx)
	}
	it.span = b.service.beginTrace(d)
	p.items, p.deliveries, p.bytes = append(p.items, it), p.deliveries+deliveries, p.bytes+bytes
}

// createPart creates the messages of the part, and begins the next.
func (b *batch) createPart(ctx context.Context) {
	p := &b.part
	if len(p.items) == 0 {
		return
	}
	b.passage.AdmitPart(ctx, admission.UnitsOf(p.deliveries, p.bytes))
	for _, it := range p.items {
		cmd, repeated, err := b.prepare(ctx, it)
		if cmd == nil {
			b.finish(it, repeated, err == nil, err)
			continue
		}
		b.service.core.Space.Charge(len(cmd))
		p.prepared, p.commands = append(p.prepared, it), append(p.commands, core.Command{Data: cmd})
	}
	b.commit()
	p.items, p.deliveries, p.bytes = p.items[:0], 0, 0
}

// prepare returns the command of a message, or else the id of the message that it repeats. Only a new
// message counts against the rate limit, so that each repeat of a batch gets further.
func (b *batch) prepare(ctx context.Context, it *item) (cmd []byte, repeated fanout.ID, err error) {
	if b.refusal != nil {
		return nil, repeated, b.refusal
	}
	s := b.service
	// A batch that waited for a key while it held others could deadlock, even with itself.
	cmd, first, err := s.prepare(ctx, &it.draft, b.commit)
	if errors.Is(err, fanout.ErrEventIDInUse) && !b.isFromSource {
		err = nil
	}
	if cmd == nil {
		return nil, first.ID, err
	}
	if wrap := it.request.Wrap; wrap != nil {
		cmd = wrap(cmd)
	}
	if b.IsWhole { // it has passed the limits as a whole
		return cmd, repeated, nil
	}
	if err = s.fits(cmd); err == nil {
		err = s.opts.Intake.TakeTokens(b.account, 1)
	}
	if err == nil {
		return cmd, repeated, nil
	}
	if !errors.Is(err, core.ErrTooLarge) {
		b.refusal = err
	}
	return nil, repeated, err
}

// commit appends the prepared messages, and waits until they are applied.
func (b *batch) commit() {
	p := &b.part
	b.service.core.SubmitPart(b.term, p.commands, func(i int, r core.Result) {
		b.finish(p.prepared[i], p.prepared[i].draft.message.ID, false, r.Failure())
	})
	p.prepared, p.commands = p.prepared[:0], p.commands[:0]
}

// finish releases the keys of a message, and gives its request the result.
func (b *batch) finish(it *item, id fanout.ID, isDuplicate bool, err error) {
	s, d := b.service, &it.draft
	s.release(d)
	s.endTrace(it.span, d, id, isDuplicate, err)
	if err != nil {
		b.refuse(it.request, err)
		return
	}
	it.request.ID, it.request.IsDuplicate = id, isDuplicate
	if !isDuplicate {
		s.count(d)
	}
}

// refuse gives a request its error, which also ends a whole batch.
func (b *batch) refuse(r *Request, err error) {
	r.Err = err
	if b.IsWhole {
		b.refusal = cmp.Or(b.refusal, err)
	}
}
