package engine

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A panickingLog is a single node's log whose next Append panics once it is armed.
type panickingLog struct {
	Log
	armed atomic.Bool
}

func (l *panickingLog) Prepare(vfs.FS, string) (string, error) { return "", nil }
func (l *panickingLog) LeadsAlone() bool                       { return true }

func (l *panickingLog) OpenLog(o LogOptions) (_ Log, err error) {
	l.Log, err = openWAL(o)
	return l, err
}

func (l *panickingLog) Append(term uint64, cmd []byte, cookie any) error {
	if l.armed.Swap(false) {
		panic("bug")
	}
	return l.Log.Append(term, cmd, cookie)
}

// The API recovers from a panic in a request, so the engine must release the send's key and locks.
// A nil pointer or a panicking log stands in for the bug.
func TestPanicDuringSendReleasesKeyAndReadLock(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	for name, panics := range map[string]func(*Engine, AccountID, *Send){
		"send": func(e *Engine, a AccountID, s *Send) {
			e.log.(*panickingLog).armed.Store(true)
			e.Send(t.Context(), a, s)
		},
		"batch": func(e *Engine, a AccountID, s *Send) {
			b := batch{engine: e, account: a, sends: []*Send{s, nil}, results: make([]SendResult, 2), now: time.Now()}
			b.acceptFirst([]int{0, 1})
		},
		"lookup of the key": func(e *Engine, a AccountID, s *Send) {
			e.findDuplicate(a, s, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(t, vfs.NewMem())
			o.Replica = new(panickingLog)
			e := openEngine(t, o)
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
			if e.core.Keys.Len() != 0 {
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
				e.core.EndRead()
			}
		})
	}
}
