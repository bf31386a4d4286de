package engine

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/harnesstest"
)

// rawReceiver starts a loopback target that writes the next response after each read. It repeats
// the last response, which defaults to 200. A small request takes one read.
//
// It does not allocate per request, so allocation counts are the engine's. It counts a request
// before responding, so every recorded attempt has been counted.
func rawReceiver(t testing.TB, responses ...string) (target Target, received *atomic.Int64) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	received = new(atomic.Int64)
	if len(responses) == 0 {
		responses = []string{"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"}
	}
	raw := make([][]byte, len(responses))
	for i, r := range responses {
		raw[i] = []byte(r)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer c.Close()
				for buf := make([]byte, 16<<10); ; {
					if _, err := c.Read(buf); err != nil {
						return
					}
					n := int(received.Add(1))
					if _, err := c.Write(raw[min(n, len(raw))-1]); err != nil {
						return
					}
				}
			})
		}
	})
	// The engine and its transport are closed first, which closes the connections.
	t.Cleanup(func() { ln.Close(); running.Wait() })
	return targetOf(t, "http://"+ln.Addr().String()+"/v1/orders"), received
}

// benchBody is 300 bytes of JSON.
func benchBody() string {
	const head = `{"id":"ord_123","event":"order.paid","amount":4200,"currency":"EUR","note":"`
	return head + strings.Repeat("n", 300-len(head)-2) + `"}`
}

// benchOptions returns options whose log segment and memtables do not fill during a benchmark.
func benchOptions(t testing.TB) Options {
	o := testOptions(t, vfs.NewMem())
	o.LogSegmentBytes = 64 << 20
	o.State = state.Options{CacheBytes: 64 << 20, MemTableBytes: 64 << 20}
	return o
}

func benchKeyring(t testing.TB) *seal.Keyring {
	line, err := seal.NewKeyLine(rand.Reader, "k1")
	if err != nil {
		t.Fatal(err)
	}
	k, err := seal.ParseKeyring([]byte(line))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// BenchmarkDelivery measures a delivery without the API and the disk: send, log, apply, attempt and
// record. The receiver contributes to the time but not to the allocations.
func BenchmarkDelivery(b *testing.B) {
	for name, c := range map[string]struct{ sign, keyed, sealed, ordered bool }{
		"plain":  {},
		"signed": {sign: true},
		"keyed":  {keyed: true}, // each with an idempotency key of its own
		"sealed": {sealed: true},
		// Each sender has its own ordering key, so up to 64 attempts are in flight.
		"ordered": {ordered: true},
	} {
		b.Run(name, func(b *testing.B) {
			target, _ := rawReceiver(b)
			o := benchOptions(b)
			if c.sealed {
				o.Keyring = benchKeyring(b)
			}
			e := openEngine(b, o)
			a := newAccount(b, e)
			s := sendTo(target, benchBody())
			s.Sign = c.sign
			if c.ordered {
				s.OrderingKey = "customer"
			}
			s.Headers = []Header{{Name: "Content-Type", Value: "application/json"}}
			var keys []string
			if c.keyed {
				for n := range 2000 + b.N {
					keys = append(keys, fmt.Sprintf("ord_%d-paid", n))
				}
			}
			sendMany(b, e, a, s, keys, 2000, 64)
			b.ReportAllocs()
			b.ResetTimer()
			sendMany(b, e, a, s, keys[min(2000, len(keys)):], b.N, 64)
		})
	}
}

// sendMany sends s n times from concurrent senders, and waits until all are delivered. Each send
// uses the next idempotency key in keys, if there are any.
func sendMany(t testing.TB, e *Engine, a AccountID, s *Send, keys []string, n, senders int) {
	var sent atomic.Int64
	var wg sync.WaitGroup
	for sender := range senders {
		own := *s
		if s.OrderingKey != "" {
			own.OrderingKey = fmt.Sprint(s.OrderingKey, "_", sender)
		}
		wg.Go(func() {
			for i := int(sent.Add(1)); i <= n; i = int(sent.Add(1)) {
				if len(keys) > 0 {
					own.IdempotencyKey = keys[i-1]
				}
				if _, err := e.Send(context.Background(), a, &own); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	awaitCondition(t, "everything is delivered", func() bool { return e.state().Pending() == 0 })
}

// fewestAllocations calls f six times, and returns the lowest of three counts. New connections and
// the engine's periodic work only add to a count.
func fewestAllocations(f func()) float64 {
	return min(testing.AllocsPerRun(1, f), testing.AllocsPerRun(1, f), testing.AllocsPerRun(1, f))
}

// The allocations for a delivery stay within a fixed budget. This counts a delivery's allocations in all packages,
// from Send to the attempt's record. Syncs are instant here, so almost every command has its own frame. That adds
// three or four allocations, which commands share on a real disk.
func TestDeliveryAllocations(t *testing.T) {
	harnesstest.Long(t)
	if raceEnabled {
		t.Skip("the race detector makes sync.Pool drop items")
	}
	const n = 1000
	for name, c := range map[string]struct {
		sign  bool
		limit float64
	}{
		"plain":  {false, 19},
		"signed": {true, 21},
	} {
		target, received := rawReceiver(t)
		e := openEngine(t, benchOptions(t))
		a := newAccount(t, e)
		s := sendTo(target, benchBody())
		s.Sign = c.sign
		s.Headers = []Header{{Name: "Content-Type", Value: "application/json"}}
		sendMany(t, e, a, s, nil, 2*n, 256) // connections, workers, pools and maps
		before := received.Load()
		got := fewestAllocations(func() { sendMany(t, e, a, s, nil, n, 256) }) / n
		if more := received.Load() - before; more != 6*n {
			t.Errorf("%s: %d requests were received, not %d", name, more, 6*n)
		}
		if got > c.limit {
			t.Errorf("%s: %.1f allocations a delivery, want at most %.0f", name, got, c.limit)
		}
	}
}
