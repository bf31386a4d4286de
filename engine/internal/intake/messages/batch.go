package messages

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/limits/admission"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
)

// A Request is one message of a batch, with the arguments of [Service.Create] and its result.
type Request struct {
	App       string
	Message   fanout.Message
	Retention time.Duration

	// A source sets these two. Wrap returns the command to commit in place of cmd.
	Idempotency *[16]byte
	Wrap        func(cmd []byte) []byte

	ID          fanout.ID // of the message that was created or repeated
	IsDuplicate bool
	Err         error
}

// BatchOptions are the options of [Service.CreateBatch].
type BatchOptions struct {
	// IsWhole checks all messages first, and refuses the batch for any of them. After that only a failure,
	// such as the loss of leadership, can leave the batch stored in part.
	IsWhole bool

	// Idempotency, unless it is nil, identifies the batch. Messages are stored with keys that follow
	// from it and their index, so a repeat creates only the messages that are missing.
	Idempotency *[16]byte
}

// CreateBatch creates messages in order, and returns when they are durable. Many share one append to the
// log. A message with a used event id is a duplicate. If the rate limit or a full disk refuses a message,
// it refuses the later ones too.
//
// An error means that nothing was stored. If one message is its cause, that request has the error too.
func (s *Service) CreateBatch(ctx context.Context, a account.ID, requests []Request, o BatchOptions) error {
	b := batch{service: s, term: s.core.Term(), account: a, requests: requests, BatchOptions: o}
	return b.run(ctx)
}

// CreateFromSource is CreateBatch for a source, within its term. Each request gets its result.
//
// A source keeps what is refused. So a used event id is an error, and so is a used idempotency key if
// the first message has no payload left to compare.
func (s *Service) CreateFromSource(ctx context.Context, term uint64, a account.ID, requests []Request) {
	b := batch{service: s, term: term, account: a, requests: requests, isFromSource: true}
	if err := b.run(ctx); err != nil {
		for i := range requests {
			requests[i].Err = err
		}
	}
}

// A batch holds the state of one call that creates many messages.
type batch struct {
	BatchOptions
	service      *Service
	term         uint64
	account      account.ID
	requests     []Request
	isFromSource bool

	passage *admission.Passage
	refusal error // of all further messages
	part    part
}

func (b *batch) run(ctx context.Context) (err error) {
	s := b.service
	defer func() {
		for i := range b.requests {
			s.opts.Intake.CountOverload(cmp.Or(err, b.requests[i].Err))
		}
	}()
	if b.Idempotency != nil {
		key := core.IdempotencyKey{Account: b.account, Hash: *b.Idempotency}
		if err := s.core.Keys.Lock(ctx, key); err != nil {
			return core.WaitError(err)
		}
		defer s.core.Keys.Unlock(key)
	}
	if err := b.enter(ctx); err != nil {
		return err
	}
	defer b.passage.Leave()
	defer s.core.BeginWrite().Done()
	if err := b.check(); err != nil {
		return err
	}
	for i := range b.requests {
		if !b.requests[i].IsDuplicate {
			b.add(ctx, i)
		}
	}
	b.createPart(ctx)
	return nil
}

// enter waits until the batch may begin.
func (b *batch) enter(ctx context.Context) (err error) {
	if err := b.service.opts.Intake.Admit(b.account); err != nil {
		return err
	}
	bytes := 0
	for i := range b.requests {
		bytes += len(b.requests[i].Message.Payload)
	}
	b.passage, err = b.service.opts.Gate.EnterBatch(ctx, b.account, len(b.requests), bytes)
	return err
}

// check finds what refuses the whole batch, and the duplicates that this depends on.
func (b *batch) check() error {
	var d draft
	fresh := 0
	for i := range b.requests {
		r := &b.requests[i]
		if r.Err = b.checkMessage(i, &d); r.Err != nil {
			return r.Err
		}
		if !r.IsDuplicate {
			fresh++
		}
	}
	if !b.IsWhole {
		return nil
	}
	return b.service.opts.Intake.TakeTokens(b.account, fresh)
}

// checkMessage is check for one message. d is a scratch value.
func (b *batch) checkMessage(i int, d *draft) error {
	if !b.IsWhole && !b.hasKey(i) {
		return nil
	}
	s, r := b.service, &b.requests[i]
	endpoints, err := b.draft(i, d)
	if errors.Is(err, fanout.ErrNotFound) && !b.IsWhole {
		return nil // add refuses only this message
	} else if err != nil {
		return err
	}
	if b.hasKey(i) {
		first, found, err := s.findDuplicate(core.IdempotencyKey{Account: b.account, Hash: *d.idempotency}, d)
		if found || err != nil {
			r.ID, r.IsDuplicate = first.ID, found
			return err
		}
	}
	if !b.IsWhole {
		return nil
	}
	if id := d.message.EventID; id != "" { // a duplicate must not count against the rate limit
		r.ID, err = s.checkEventID(eventKey{b.account, d.app, id})
		if r.IsDuplicate = errors.Is(err, fanout.ErrEventIDInUse); r.IsDuplicate {
			return nil
		} else if err != nil {
			return err
		}
	}
	d.choose(endpoints, s.core)
	return cmp.Or(d.moved, d.refusal, s.checkSize(d))
}

// hasKey reports whether a message is stored with a key from the batch's idempotency. An event id serves the
// same purpose without that cost. The first message always has a key, by which another batch is recognized.
func (b *batch) hasKey(i int) bool {
	return b.Idempotency != nil && (i == 0 || b.requests[i].Message.EventID == "")
}

// draft sets d to the message of a request, and returns the endpoints to choose from.
func (b *batch) draft(i int, d *draft) (*catalog.EndpointList, error) {
	r := &b.requests[i]
	app, err := b.service.catalog.View(b.account, r.App)
	if err != nil {
		return nil, err
	}
	*d = draft{
		account: b.account, app: app.ID, message: r.Message, retention: r.Retention, idempotency: r.Idempotency,
		types: app.Types, moved: checkMoved(&app.App), needsProof: b.isFromSource,
	}
	if b.hasKey(i) {
		// The keys of a batch are neighbours, which Pebble inserts faster than scattered ones.
		key := *b.Idempotency
		binary.BigEndian.PutUint32(key[12:], uint32(i))
		d.idempotency, d.isKeyOfBatch = &key, true
	}
	return &app.Endpoints, nil
}
