package state

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// deletedEndpoints has the deleted endpoints at which deliveries are still stored as pending. Canceling
// a million takes a minute, so reads show them as canceled in the meantime. Only the leader fills
// it, and the applier never reads it.
type deletedEndpoints struct {
	mu    sync.Mutex // held to replace the map
	lanes atomic.Pointer[deletionTimes]
}

// deletionTimes has the time of an endpoint's deletion by its lane. It is never changed.
type deletionTimes map[Lane]time.Time

// LaneOfEndpoint returns the lane of an endpoint's messages.
func LaneOfEndpoint(a account.ID, endpoint fanout.ID) Lane {
	return Lane{a, delivery.FlowDestination(fanout.EndpointPrefix.Format(endpoint))}
}

func (d *deletedEndpoints) load() deletionTimes {
	if lanes := d.lanes.Load(); lanes != nil {
		return *lanes
	}
	return nil
}

// ShowAsCanceled makes reads show an endpoint's pending deliveries as canceled at a time. The zero time ends that.
func (s *State) ShowAsCanceled(a account.ID, endpoint fanout.ID, at time.Time) {
	s.deleted.mu.Lock()
	defer s.deleted.mu.Unlock()
	l, old := LaneOfEndpoint(a, endpoint), s.deleted.load()
	if old[l].Equal(at) {
		return
	}
	lanes := make(deletionTimes, len(old)+1)
	maps.Copy(lanes, old)
	if at.IsZero() {
		delete(lanes, l)
	} else {
		lanes[l] = at
	}
	s.deleted.lanes.Store(&lanes)
}

// ShowAsStored ends ShowAsCanceled for all endpoints.
func (s *State) ShowAsStored() { s.deleted.lanes.Store(nil) }

// IsShownAsCanceled reports whether ShowAsCanceled is in effect for a lane.
func (s *State) IsShownAsCanceled(l Lane) bool { return !s.deleted.load()[l].IsZero() }

// StoredAt returns the number of a lane's deliveries that are stored as pending.
func (s *State) StoredAt(l Lane) int64 {
	n := s.InMemoryAt(l) + s.WaitingInOrders(l) // first, because deliveries move from there to the backlog
	b, _ := s.Backlog(l)
	return n + b.Pending
}

// ShownPending is PendingOf, or Pending for account.All, without the deliveries that are shown as canceled.
func (s *State) ShownPending(a account.ID) int64 {
	n := s.Pending()
	if a != account.All {
		n = s.PendingOf(a)
	}
	for l := range s.deleted.load() {
		if a == account.All || l.Account == a {
			n -= s.StoredAt(l)
		}
	}
	return max(n, 0)
}

// View returns a delivery as users see it.
func (s *State) View(f *Stored) (delivery.Delivery, error) {
	return s.deleted.load().view(f.Status, &f.Row)
}

func (t deletionTimes) view(status delivery.Status, w *delivery.Row) (delivery.Delivery, error) {
	d, err := delivery.View(status, w)
	at, isDeleted := t[Lane{account.ID(d.Account), d.Lane}]
	if isDeleted && !status.Final() && d.Message.Endpoint != [20]byte{} { // a send may name the same flow
		d.Status, d.UpdatedAt, d.NextAttemptAt = delivery.Canceled, at, time.Time{}
		if w.Arrived { // as in putCanceled
			d.Status = delivery.Delivered
		}
	}
	return d, err
}
