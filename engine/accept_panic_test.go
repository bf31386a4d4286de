package engine

import (
	"net/http"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The API recovers from a panic in a request, so the engine must release what the send held.
// A nil pointer stands in for the bug.
func TestPanicDuringSendReleasesKeyAndReadLock(t *testing.T) {
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	for name, panics := range map[string]func(*Engine, AccountID, *Send){
		"send": func(e *Engine, a AccountID, s *Send) {
			e.acceptOnce(t.Context(), a, s, time.Now(), nil)
		},
		"batch": func(e *Engine, a AccountID, s *Send) {
			b := batch{engine: e, account: a, sends: []*Send{s, nil}, results: make([]SendResult, 2), now: time.Now()}
			b.acceptFirst([]int{0, 1})
		},
		"lookup of the key": func(e *Engine, a AccountID, s *Send) {
			e.firstOf(a, s, time.Now(), nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := openEngine(t, testOptions(t, vfs.NewMem()))
			a, s := newAccount(t, e), sendTo(target, "x")
			s.IdempotencyKey = "k"
			func() {
				defer func() {
					if recover() == nil {
						t.Fatal("no panic")
					}
				}()
				panics(e, a, s)
			}()
			if len(e.flights.m) != 0 {
				t.Fatal("the idempotency key is still held")
			}
			if r, err := e.Send(t.Context(), a, s); err != nil || r.Duplicate {
				t.Errorf("the same send again: %+v, %v", r, err)
			}
			closed := make(chan error, 1)
			go func() { closed <- e.Close() }()
			select {
			case err := <-closed:
				if err != nil {
					t.Error(err)
				}
			case <-time.After(time.Minute):
				t.Error("Close waits for the read lock")
				e.reads.end()
			}
		})
	}
}
