package destinations

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// The cache is bounded and keeps recently used lanes.
func TestLaneCacheIsBounded(t *testing.T) {
	var m laneCache
	rec := delivery.Record{Method: "POST", Target: delivery.Target{URL: "https://a.example/", Scheme: "https", Host: "a.example", Port: 443, URI: "/"}}
	record := delivery.AppendRecord(nil, &rec)
	used := state.Lane{Account: 1, Destination: 1}
	m.failed(used, func() lane.Name { return lane.NameOf(&rec) }, &delivery.Attempt{Error: "timeout: of 10s", CreatedAt: time.UnixMilli(5)})
	for i := range uint64(3 * laneGeneration) {
		m.learn(state.Lane{Account: 2, Destination: i}, record)
		if i%1000 == 0 {
			m.learn(used, nil)
		}
	}
	if n := len(m.current) + len(m.previous); n > 2*laneGeneration {
		t.Errorf("%d lanes are remembered, want at most %d", n, 2*laneGeneration)
	}
	note, ok := m.get(used)
	if !ok || note.name != lane.HostName(&rec.Target) || note.error.Code != "timeout" {
		t.Errorf("a lane in use is remembered as %+v", note)
	}
	if _, ok := m.get(state.Lane{Account: 2, Destination: 0}); ok {
		t.Error("the least recently used lane is still cached")
	}
}
