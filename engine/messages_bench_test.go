package engine

import (
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/harnesstest"
)

const benchEndpoints = 10

// newBenchShop returns a shop whose connections, workers and pools are warm.
func newBenchShop(t testing.TB) *shop {
	target, _ := rawReceiver(t)
	s := newShop(t, func(o *Options) {
		*o = benchOptions(t)
		o.MaxInFlight = 512 // the pool keeps 1,024 connections to a host, and each burst would dial the rest
	})
	for range benchEndpoints {
		s.addEndpoint(fanout.Endpoint{Target: target})
	}
	s.deliverMany(5000)
	return s
}

// deliverMany makes about n deliveries. As with the client libraries, each message has its own key.
func (s *shop) deliverMany(n int) {
	var sent atomic.Int64
	var senders sync.WaitGroup
	body := benchBody()
	for range 16 {
		senders.Go(func() {
			for sent.Add(benchEndpoints) <= int64(n) {
				var key [16]byte
				binary.BigEndian.PutUint64(key[:], rand.Uint64()) // unseeded: each call needs other keys
				if _, _, err := s.tryCreate(body, "", &key); err != nil {
					s.t.Error(err)
					return
				}
			}
		})
	}
	senders.Wait()
	s.drain()
}

// BenchmarkMessageDelivery is BenchmarkDelivery for one of the ten deliveries of a message.
func BenchmarkMessageDelivery(b *testing.B) {
	s := newBenchShop(b)
	b.ReportAllocs()
	b.ResetTimer()
	s.deliverMany(b.N)
}

func TestMessageDeliveryAllocations(t *testing.T) {
	harnesstest.Long(t)
	if raceEnabled {
		t.Skip("the race detector makes sync.Pool drop items")
	}
	const n, limit = 2000, 8
	s := newBenchShop(t)
	got := fewestAllocations(func() { s.deliverMany(n) }) / n
	t.Logf("%.1f allocations a delivery", got)
	if got > limit {
		t.Errorf("%.1f allocations a delivery, want at most %d", got, limit)
	}
}
