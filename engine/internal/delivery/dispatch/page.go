package dispatch

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/delivery/profile"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// mixedPageFactor is how many attempts a page may examine for each that it asks for, if the queue
// may have both paced and unpaced ones.
const mixedPageFactor = 4

var qstashKeysKey = record.QStashKeys.Key()

// mayHaveUnpaced reports whether an account may have unpaced deliveries. The disk queue does not
// say which they are, so only such an account pays for reading their records. It has QStash's keys
// from before the first of them until its deletion.
func mayHaveUnpaced(st *state.State, a account.ID) bool {
	if !st.Records().Used() {
		return false
	}
	keys, err := st.Records().Get(a, qstashKeysKey)
	return keys != nil || err != nil
}

// readPage reads a part of a lane's disk queue.
func (d *Dispatcher) readPage(req scheduler.PageRequest) (page scheduler.Page, err error) {
	c := d.opts.Core
	st, err := c.BeginRead()
	if err != nil {
		return page, err
	}
	defer c.EndRead()
	var (
		queued []state.Queued
		next   state.Position
	)
	l, from := schedbridge.StateLane(req.Lane), schedbridge.StatePosition(req.From)
	isMixed := mayHaveUnpaced(st, l.Account)
	switch {
	case req.Before != scheduler.Position{}:
		queued, next, page.More, err = st.NewestQueuedTo(l, req.URL, from, schedbridge.StatePosition(req.Before), req.Limit)
	case isMixed:
		queued, next, page.More, err = st.QueuedTo(l, req.URL, from, mixedPageFactor*req.Limit)
	default:
		queued, next, page.More, err = st.QueuedTo(l, req.URL, from, req.Limit)
	}
	if err != nil {
		return scheduler.Page{}, err
	}
	page.Items = make([]scheduler.Item, 0, min(len(queued), req.Limit))
	for _, q := range queued {
		if len(page.Items) == req.Limit {
			next, page.More = q.Position, true
			break
		}
		if unpaced := isMixed && isUnpaced(st, l.Account, q.Position); unpaced == req.Unpaced {
			page.Items = append(page.Items, schedbridge.Item(q.Position, q.URL, unpaced))
		}
	}
	if page.More {
		page.Next = schedbridge.Position(next)
	}
	return page, nil
}

// isUnpaced reports whether a queued attempt is unpaced. One that has ended or cannot be read counts
// as paced, and its worker finds out why.
func isUnpaced(st *state.State, a account.ID, p state.Position) bool {
	found, err := st.FindPendingRow(a, p.ID, p.Attempt)
	return err == nil && profile.IsUnpaced(found.Row.Record)
}
