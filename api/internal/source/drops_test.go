package source

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/test/must"
)

// These states are hard to provoke in a real server. The mark is at message and delivery 10 of a work queue.
func TestMarkTellsDropsFromOtherGaps(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct{ accepted, removed, passed, deliveries, want uint64 }{
		"NATS has forgotten deliveries of accepted messages": {50, 50, 30, 30, 0},
		"and has then dropped some":                          {50, 55, 30, 30, 5},
		"NATS has gone back behind the mark":                 {10, 10, 5, 5, 0},
		"messages were repeated":                             {10, 20, 20, 35, 0},
		"the consumer has passed deleted messages":           {10, 10, 40, 33, 7},
	} {
		m := mark{Stream: now.UnixMilli(), Consumer: now.UnixMilli(), Position: 10, Delivery: 10, Settled: 10}
		s := &jetstream.StreamInfo{
			Created: now, Config: jetstream.StreamConfig{Retention: jetstream.WorkQueuePolicy}, State: jetstream.StreamState{FirstSeq: c.removed + 1, LastSeq: 100},
		}
		info := &jetstream.ConsumerInfo{Created: now, Delivered: jetstream.SequenceInfo{Stream: c.passed, Consumer: c.deliveries}, NumPending: 1}
		for range 2 {
			m.advance(s, info, progress{accepted: c.accepted, settled: c.accepted}, now)
			must.Equal(t, name, m.Drops.Certain+m.Drops.Possible, c.want)
		}
	}
}
