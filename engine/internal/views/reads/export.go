package reads

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/state"
)

// An Export selects the deliveries of an account that have ended in a period, in the order of their ids. Periods
// that meet miss no stored delivery, and share none.
type Export struct {
	Account account.ID
	Filter  delivery.Filter
	Ended   state.Period // Since may be zero; Until must not be in the future
	Payload bool         // also read the headers, the body and the responses
}

// An Exported is a delivery in an export. Without Export.Payload, its responses may be encrypted.
type Exported struct {
	*delivery.Delivery
	EndedAt time.Time
	EventID string // of its message, if that is still stored
}

// exportPage is the number of deliveries that are read with one snapshot.
const exportPage = 500

var exportPages = sync.Pool{New: func() any { return new([exportPage]delivery.Delivery) }}

// ExportPage calls add with the next deliveries after an id, until that returns false or a page is read. It returns
// the id after which to continue, or zero at the end. Nothing stays open between two calls. add must not keep
// its argument.
func (r *Reader) ExportPage(ctx context.Context, x *Export, after delivery.ID, add func(Exported) bool) (next delivery.ID, err error) {
	if err := r.closePeriod(ctx, x.Ended.Until); err != nil {
		return next, err
	}
	memory := exportPages.Get().(*[exportPage]delivery.Delivery)
	defer exportPages.Put(memory)
	page, err := r.ListWith(state.ListOptions{OldestFirst: true, AsStored: true, Ended: x.Ended, Into: memory[:]}, x.Account, &x.Filter, after, exportPage)
	if err != nil {
		return next, err
	}
	var eventIDs []string
	err = r.core.Read(func(st *state.State) (err error) {
		eventIDs, err = st.History().EventIDs(x.Account, page.Deliveries)
		return err
	})
	if err != nil {
		return next, err
	}
	for i := range page.Deliveries {
		d := &page.Deliveries[i]
		e := Exported{d, time.UnixMilli(state.EndOf(d.ID, d.UpdatedAt.UnixMilli())), eventIDs[i]}
		if x.Payload {
			whole, err := r.Get(x.Account, d.ID, ReadOptions{Payload: true})
			if errors.Is(err, core.ErrNotFound) || err == nil && !whole.UpdatedAt.Equal(d.UpdatedAt) {
				continue // it was dropped or replayed meanwhile
			} else if err != nil {
				return next, err
			}
			e.Delivery = &whole
		}
		if !add(e) {
			return d.ID, nil
		}
	}
	return page.Next, nil
}

// closePeriod returns when every delivery that ends before a time is readable.
func (r *Reader) closePeriod(ctx context.Context, until time.Time) error {
	var fence int64
	if err := r.core.Read(func(st *state.State) error { fence = st.Fence(); return nil }); err != nil || fence >= until.UnixMilli() {
		return err
	}
	term := r.core.Term()
	if err := r.core.RequireProtocol(protocol.Need{Version: protocol.Release0_12, Feature: "an export"}); err != nil {
		return err
	}
	return r.core.Propose(ctx, term, command.AppendEnded(nil, &command.Ended{Fence: until.UnixMilli()}))
}

// LostUntil returns a time in an export's period before which retention or the size limit may have dropped its
// deliveries. It is zero if the export is complete, or if its period has no start.
func (r *Reader) LostUntil(x *Export) (until time.Time, err error) {
	var owner account.Account
	err = r.core.Read(func(st *state.State) (err error) {
		owner, _ = st.Directory().Account(x.Account)
		until, err = st.LostUntil(x.Account, &x.Filter)
		return err
	})
	// A delivery that passes one of the filter's starts has also ended after it.
	since := x.Filter.ChangedSince(x.Ended.Since, x.Filter.Since)
	if since.IsZero() || !until.After(since) || x.Ended.Until.Before(owner.CreatedAt) {
		return time.Time{}, err
	}
	return until, err
}
