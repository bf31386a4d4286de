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
	current, previous map[state.Lane]laneNote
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
}

// learn caches a lane's name. It decodes record, a delivery of that lane, only on a cache miss.
func (m *laneCache) learn(l state.Lane, record []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.use(l); ok {
		return
	}
	var rec delivery.Record
	w := delivery.Row{Record: record}
	if w.DecodeRecord(&rec) == nil { // the attempt reports a decoding error
		m.put(l, laneNote{name: lane.NameOf(&rec)})
	}
}

// failed caches the error of an attempt. It calls name only on a cache miss.
func (m *laneCache) failed(l state.Lane, name func() lane.Name, a *delivery.Attempt) {
	m.mu.Lock()
	defer m.mu.Unlock()
	note, ok := m.use(l)
	if !ok {
		note.name = name()
	}
	code, detail, _ := strings.Cut(a.Error, ": ")
	if code != note.error.Code {
		note.error.Code = strings.Clone(code)
	}
	if note.error.Detail = ""; a.HTTPStatus == 0 {
		note.error.Detail = detail
	}
	note.error.HTTPStatus, note.error.At = a.HTTPStatus, a.CreatedAt
	m.put(l, note)
}

// attempted caches the name of a URL.
func (m *laneCache) attempted(url state.Lane, t *delivery.Target) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.use(url); !ok {
		m.put(url, laneNote{name: lane.URLName(t)})
	}
}

// get returns a lane's entry without marking it as used.
func (m *laneCache) get(l state.Lane) (laneNote, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	note, ok := m.current[l]
	if !ok {
		note, ok = m.previous[l]
	}
	return note, ok
}

// use returns a lane's entry and moves it to the current generation. m.mu must be held.
func (m *laneCache) use(l state.Lane) (laneNote, bool) {
	note, ok := m.current[l]
	if !ok {
		if note, ok = m.previous[l]; ok {
			m.put(l, note)
		}
	}
	return note, ok
}

// put stores a lane's entry. m.mu must be held.
func (m *laneCache) put(l state.Lane, note laneNote) {
	if _, ok := m.current[l]; !ok && len(m.current) >= laneGeneration {
		m.previous, m.current = m.current, nil
	}
	if m.current == nil {
		m.current = make(map[state.Lane]laneNote)
	}
	m.current[l] = note
}
