package messages

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/limits/admission"
	"github.com/harepost/harepost/internal/tracing"
)

// A Request is one message of a batch, with the arguments of [Service.Create].
type Request struct {
	App         string
	Message     *fanout.Message
	Retention   time.Duration
	Idempotency *[16]byte

	Wrap func(cmd []byte) []byte // returns the command to commit in place of cmd
	Err  error                   // set by CreateBatch; nil also for a duplicate
}

// CreateBatch creates messages in order, and returns when they are durable. Many share one append to
// the log. If the rate limit or the gate refuses one, it refuses the later ones too.
//
// Its caller keeps what is refused, so a message under a used idempotency key also gets
// [fanout.ErrConflict] if the first has no payload left to compare.
func (s *Service) CreateBatch(ctx context.Context, term uint64, a account.ID, requests []*Request) {
	defer s.creations.begin().Done()
	b := batch{service: s, term: term, account: a}
	refusal := s.opts.Intake.Admit(a)
	for _, r := range requests {
		r.Err = refusal
		if refusal != nil {
			continue
		}
		app, err := s.catalog.View(a, r.App)
		r.Err = err
		if err != nil {
			continue
		}
		d := &draft{account: a, app: app.ID, message: *r.Message, retention: r.Retention, idempotency: r.Idempotency, types: app.Types}
		d.needsProof, d.moved = true, checkMoved(&app.App)
		d.choose(&app.Endpoints, s.core)
		if !b.fits(d) {
			refusal = b.createPart(ctx)
		}
		if refusal == nil {
			refusal = s.opts.Intake.TakeToken(a)
		}
		r.Err = refusal
		if refusal == nil {
			b.add(item{Request: r, draft: d, span: s.beginTrace(d)})
		}
	}
	_ = b.createPart(ctx) // the requests have its error
	for _, r := range requests {
		s.opts.Intake.CountOverload(r.Err)
	}
}

type item struct {
	*Request
	draft *draft
	span  *tracing.Span // nil unless it is sampled
}

// A batch holds the part of the requests that passes the gate together.
type batch struct {
	service *Service
	term    uint64
	account account.ID

	part              []item
	deliveries, bytes int

	prepared []item // those that hold their keys, and wait for commit
	commands []core.Command
}

func (b *batch) fits(d *draft) bool {
	return admission.UnitsOf(b.deliveries+max(len(d.endpoints), 1), b.bytes+len(d.message.Payload)) <= admission.MaxPartUnits
}

func (b *batch) add(it item) {
	b.part = append(b.part, it)
	b.deliveries, b.bytes = b.deliveries+max(len(it.draft.endpoints), 1), b.bytes+len(it.draft.message.Payload)
}

// createPart creates the messages of the part, and begins the next. It returns the gate's refusal.
func (b *batch) createPart(ctx context.Context) error {
	s, part, units := b.service, b.part, admission.UnitsOf(b.deliveries, b.bytes)
	b.part, b.deliveries, b.bytes = nil, 0, 0
	if len(part) == 0 {
		return nil
	}
	permit, err := s.opts.Gate.Enter(ctx, b.account, units)
	if err != nil {
		for _, it := range part {
			it.Err = err
			s.endTrace(it.span, it.draft, fanout.ID{}, false, err)
		}
		return err
	}
	defer s.opts.Gate.Leave(permit)
	for _, it := range part {
		// A batch that waited for a key while it held others could deadlock, even with itself.
		cmd, repeated, err := s.prepare(ctx, it.draft, b.commit)
		if cmd != nil {
			cmd = it.Wrap(cmd)
			err = s.fits(cmd)
		}
		it.Err = err
		if err != nil || cmd == nil {
			s.release(it.draft)
			s.endTrace(it.span, it.draft, repeated.ID, err == nil, err)
			continue
		}
		s.core.Space.Charge(len(cmd))
		b.prepared, b.commands = append(b.prepared, it), append(b.commands, core.Command{Data: cmd})
	}
	b.commit()
	return nil
}

// commit appends the prepared messages, waits until they are applied, and releases their keys.
func (b *batch) commit() {
	s := b.service
	s.core.SubmitAll(context.Background(), b.term, b.commands, func(i int, r core.Result) bool {
		it := b.prepared[i]
		if it.Err = r.Failure(); it.Err == nil {
			s.count(it.draft)
		}
		s.release(it.draft)
		s.endTrace(it.span, it.draft, it.draft.message.ID, false, it.Err)
		return true
	})
	b.prepared, b.commands = nil, nil
}
