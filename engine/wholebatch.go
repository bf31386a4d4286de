package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/harepost/harepost/engine/internal/stored/params"
)

// ErrBatchRefused is the result of a valid send in a batch that has a bad one.
var ErrBatchRefused = errors.New("another send of the batch was refused")

// SendWholeBatch is like [Engine.SendBatch], but checks all sends first. If one is bad, it stores
// nothing, and the others get [ErrBatchRefused]. A rate limit and full storage can still
// refuse a part of the batch. The caller counts a bad batch with [Engine.CountInvalid].
func (e *Engine) SendWholeBatch(ctx context.Context, a AccountID, sends []*Send, results []SendResult) {
	b := batch{engine: e, account: a, term: e.core.Term(), sends: sends, results: results, now: e.opts.Now(), isWhole: true}
	b.run(ctx)
}

// acceptWhole accepts the sends unless one is bad. The checks precede the rate limit, so that they cover
// all sends. limitFlows checks the flows.
func (b *batch) acceptWhole(ctx context.Context) {
	b.checkTargets(ctx)
	queues := b.engine.queues.NewCheck(b.account)
	b.eachUndecided(func(i int, s *Send) {
		err := b.checkEncoding(s)
		if err == nil && s.Queue != "" {
			err = queues.Add(s.Queue)
		}
		b.results[i].Err = err
	})
	if slices.ContainsFunc(b.results, func(r SendResult) bool { return r.Err != nil }) {
		b.refuse(ErrBatchRefused)
		return
	}
	b.takeTokens()
	b.accept(ctx)
}

// checkEncoding returns an error if a send's command is too large for the log, or too new for a node.
func (b *batch) checkEncoding(s *Send) error {
	e := b.engine
	_, need := params.Encode(&s.Params)
	err := e.core.CheckProtocol(need)
	if mayBeTooLarge := len(s.Body) > e.log.MaxCommandBytes()/2 || s.hasCallbacks(); err == nil && mayBeTooLarge {
		_, err = e.encodeSend(b.account, s, new(identity), b.now)
	}
	return err
}
