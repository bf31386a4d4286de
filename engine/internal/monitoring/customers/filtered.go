package customers

import (
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/polling"
	"github.com/harepost/harepost/internal/private"
)

// The bounds of countFiltered, in messages.
const (
	maxFiltered = 100 // of the application
	maxBypassed = 10  // at the endpoint, which are tests and resends if its filter drops all
)

// filtered describes the messages that an endpoint's filter has dropped since it last passed one.
type filtered struct {
	count  int       // of the last day; 0 if the filter has passed one in that time
	since  time.Time // the last change of the endpoint, or the last message that has passed
	sample fanout.ID // the newest of them; zero if its payload is gone
}

// countFiltered reads what a filter has dropped from the messages themselves, so accepting one costs
// nothing more. It ignores those from before the last change, because the filter has no time of its own.
func (s *Service) countFiltered(a account.ID, ep *fanout.Endpoint) (f filtered, err error) {
	if ep.Filter == nil || ep.Disabled {
		return f, nil
	}
	now, skip := s.core.Now(), fanout.Skip{Endpoint: ep.ID, Reason: fanout.SkippedFiltered}
	q := state.HistoryQuery{Account: a, App: ep.App, Now: now, Filter: fanout.Filter{After: ep.UpdatedAt, Before: now.Add(day)}}
	f.since = ep.UpdatedAt
	err = s.core.Read(func(st *state.State) error {
		q.Cursor.Limit = maxBypassed
		sent, err := st.History().MessagesOfEndpoint(&q, ep.ID)
		if i := slices.IndexFunc(sent.Items, func(p state.StoredProgress) bool {
			return p.Message.ReplayFrom != state.NeverReplayed && !slices.Contains(p.Message.Skipped, skip)
		}); i >= 0 {
			f.since = sent.Items[i].Message.ID.Time()
		}
		if ep.Polling && err == nil { // its messages are in no endpoint's index
			var t polling.Tail
			if t, err = st.History().Polls(private.Key{}).Tail(a, ep.ID); t.Time().After(f.since) {
				f.since = t.Time()
			}
		}
		if dayAgo := now.Add(-day); err != nil || f.since.After(dayAgo) && f.since.After(ep.UpdatedAt) {
			return err
		} else if dayAgo.After(ep.UpdatedAt) {
			q.Filter.After = dayAgo
		}
		q.Cursor.Limit = maxFiltered
		if !ep.OfInbox { // whose types also select longer ones
			q.Filter.EventTypes = ep.EventTypes
		}
		offered, err := st.History().Messages(&q)
		for i := range offered.Items {
			switch m := &offered.Items[i]; {
			case m.ReplayFrom == state.NeverReplayed:
			case slices.Contains(m.Skipped, skip), droppedLater(st, m, ep.ID):
				f.count++
				if f.count > 1 {
					continue
				}
				if _, err := st.History().PayloadOf(m, now.UnixMilli()); err == nil {
					f.sample = fanout.IDOf(m.ID)
				}
			case ep.Subscribes(m.EventType, m.Channels) && m.ID.Time().After(ep.UpdatedAt): // its delivery is still in memory
				f.count = 0
				return err
			}
		}
		return err
	})
	return f, err
}

// droppedLater reports whether an endpoint's filter has dropped a message after its acceptance.
func droppedLater(st *state.State, m *state.StoredMessage, endpoint fanout.ID) bool {
	if !slices.Contains(m.Skipped, fanout.Skip{Endpoint: endpoint, Reason: fanout.SkippedUndecided}) {
		return false
	}
	f, err := st.Find(m.Account, m.ID.ForEndpoint(endpoint))
	return errors.Is(err, state.ErrNotFound) || err == nil && f.Status == delivery.Canceled
}
