package customers

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
)

// maxMissed bounds the application's messages that Missed reads.
const maxMissed = 1000

// Missed counts the messages that an endpoint has skipped because it was disabled until a time, and
// returns when the oldest came. If there may be more, since is zero.
func (s *Service) Missed(of uint64, app, endpoint [20]byte, until time.Time) (n int, since time.Time, err error) {
	view, err := s.catalog.ViewByID(account.ID(of), app)
	if err != nil || view.Endpoint(endpoint) == nil {
		return 0, since, err
	}
	ep, skip := view.Endpoint(endpoint), fanout.Skip{Endpoint: endpoint, Reason: fanout.SkippedDisabled}
	q := state.HistoryQuery{Account: account.ID(of), App: app, Now: s.core.Now(), Cursor: fanout.Cursor[fanout.ID]{Limit: maxMissed, Descending: true}}
	err = s.core.Read(func(st *state.State) error {
		page, err := st.History().Messages(&q)
		for i := range page.Items {
			m := &page.Items[i]
			isOffered := m.ReplayFrom != state.NeverReplayed && ep.Subscribes(m.EventType, m.Channels)
			isSkipped := slices.ContainsFunc(m.Skipped, func(s fanout.Skip) bool { return s.Endpoint == ep.ID })
			if slices.Contains(m.Skipped, skip) {
				n, since = n+1, m.ID.Time()
			} else if isOffered && !isSkipped && m.ID.Time().Before(until.Truncate(time.Millisecond)) {
				return err // the endpoint was still enabled then
			}
		}
		if !page.Done {
			since = time.Time{}
		}
		return err
	})
	return n, since, err
}
