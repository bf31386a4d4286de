package destinations

import (
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// laneGeneration is the capacity of one generation of a laneCache.
const laneGeneration = 65_536

// A laneCache holds the names and last errors of recently used lanes. The state stores no errors,
// and names only for lanes with a backlog or settings.
//
// Using an entry moves it to the current generation. When that is full, it replaces the previous
// one. The cache therefore holds the last 65,536 lanes used, and at most twice as many.
type laneCache struct {
	mu                sync.Mutex
	current, previous laneNotes
	uses              uint32 // counts the additions, as a clock that orders the entries by their last use
}

// A laneNote is an entry of a laneCache.
type laneNote struct {
	name  lane.Name
	error LaneError
}

// A LaneError describes the last unsuccessful attempt of a lane.
type LaneError struct {
	Code       string    // such as "timeout"; empty if no attempt has failed since the start
	Detail     string    // why there was no response; empty if there was one
	HTTPStatus int       // 0: no response
	At         time.Time // when it ended

	hasRetryAfter bool
	timeouts      uint32 // of all attempts since the lane was cached
}

// learn caches a lane's name. It decodes record, a delivery of that lane, only on a cache miss.
func (m *laneCache) learn(l state.Lane, record []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.use(l) {
		return
	}
	var rec delivery.Record
	w := delivery.Row{Record: record}
	if w.DecodeRecord(&rec) == nil { // the attempt reports a decoding error
		m.add(l, laneNote{name: lane.NameOf(&rec)})
	}
}

// failed caches the error of an attempt. It calls name only on a cache miss.
func (m *laneCache) failed(l state.Lane, name func() lane.Name, a *delivery.Attempt) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.use(l) {
		m.add(l, laneNote{name: name()})
	}
	last := m.current.errors[l]
	code, detail, _ := strings.Cut(a.Error, ": ")
	if code != last.Code {
		last.Code = strings.Clone(code)
	}
	last.Detail = ""
	if a.HTTPStatus == 0 {
		last.Detail = detail
	}
	last.HTTPStatus, last.At = a.HTTPStatus, a.CreatedAt
	last.hasRetryAfter = a.ResponseHeader("Retry-After") != ""
	if a.TimedOut() {
		last.timeouts++
	}
	m.current.errors[l] = last
}

// attempted caches the name of a URL.
func (m *laneCache) attempted(url state.Lane, t *delivery.Target) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.use(url) {
		m.add(url, laneNote{name: lane.URLName(t)})
	}
}

// get returns a lane's entry without marking it as used.
func (m *laneCache) get(l state.Lane) (laneNote, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	note, ok := m.current.get(l)
	if !ok {
		note, ok = m.previous.get(l)
	}
	return note, ok
}

// use reports whether a lane has an entry, and moves it to the current generation. m.mu must be held.
func (m *laneCache) use(l state.Lane) bool {
	if at, ok := m.current.names[l]; ok {
		if at.usedAt != m.uses {
			m.stamp(l)
		}
		return true
	}
	note, ok := m.previous.get(l)
	if ok {
		m.add(l, note)
	}
	return ok
}

// add adds a lane that the current generation lacks. m.mu must be held.
func (m *laneCache) add(l state.Lane, note laneNote) {
	if m.current.names == nil || len(m.current.names) >= laneGeneration {
		m.previous, m.current = m.current, newLaneNotes()
	}
	m.current.add(l, note)
	m.uses++
	m.stamp(l)
}

func (m *laneCache) stamp(l state.Lane) {
	at := m.current.names[l]
	at.usedAt = m.uses
	m.current.names[l] = at
}

// lastUse returns a number that is higher for a lane that was used later, and 0 for one that is not cached.
func (m *laneCache) lastUse(l state.Lane) uint32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(m.current.names[l].usedAt, m.previous.names[l].usedAt)
}
