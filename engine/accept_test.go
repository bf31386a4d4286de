package engine

import (
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/internal/credential"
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

// setDifferent changes a value of one of the types that the fields of a Send have.
func setDifferent(v reflect.Value) {
	switch p := v.Addr().Interface().(type) {
	case *string:
		*p += "x"
	case *bool:
		*p = !*p
	case *time.Time:
		*p = time.Now().Add(time.Hour)
	case *time.Duration:
		*p += time.Second
	case *Header:
		p.Name = "x"
	case **Callback:
		*p = &Callback{Method: "PUT"}
	case *ClientErrors:
		p.Add(http.StatusConflict)
	default:
		if v.Kind() == reflect.Slice {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			setDifferent(v.Index(v.Len() - 1))
		} else {
			v.Set(reflect.ValueOf(1).Convert(v.Type()))
		}
	}
}

// eachParameter calls fn with a send for each of its fields, in which only that field is set.
func eachParameter(fn func(path string, s *Send)) {
	var visit func(prefix string, index []int, t reflect.Type)
	visit = func(prefix string, index []int, t reflect.Type) {
		for f := range t.Fields() {
			at := slices.Concat(index, f.Index)
			if !f.IsExported() { // no caller can set it
				continue
			}
			if f.Type.Kind() == reflect.Struct && f.Type != reflect.TypeFor[time.Time]() {
				visit(prefix+f.Name+".", at, f.Type)
				continue
			}
			var s Send
			setDifferent(reflect.ValueOf(&s).Elem().FieldByIndex(at))
			fn(prefix+f.Name, &s)
		}
	}
	visit("", nil, reflect.TypeFor[Send]())
}

// storeCredentialX stores the credential that eachParameter names. Without parts, it allows any target.
func storeCredentialX(t *testing.T, e *Engine, a AccountID) {
	_, _, err := e.Receivers().PutCredential(t.Context(), a, "x", credential.Credential{})
	succeeds(t)(err)
}

// A field that is added to Send or Params must not be dropped on its way to the stored delivery.
func TestEveryParameterOfASendIsStoredAndShown(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a, now := newAccount(t, e), time.Now().Add(time.Minute).Truncate(time.Second)
	storeCredentialX(t, e, a)
	store := func(s *Send) (rec delivery.Record, view Delivery) {
		p, err := e.prepare(a, s, nil, now)
		succeeds(t)(err)
		row := delivery.Row{Record: p.InMemory.Accept.Record}
		view, err = delivery.View(StatusQueued, &row)
		succeeds(t)(errors.Join(err, row.DecodeRecord(&rec)))
		rec.ID, view.ID = DeliveryID{}, DeliveryID{}
		return rec, view
	}
	emptyRecord, emptyView := store(&Send{})
	unstored := []string{"FormerIdempotencyKey", "DeduplicateContent", "Flow.Rate", "Flow.Parallelism", "Flow.Quota.Limit", "Flow.Quota.Period"} // they act on acceptance
	eachParameter(func(path string, s *Send) {
		rec, view := store(s)
		if stored := !reflect.DeepEqual(rec, emptyRecord); stored == slices.Contains(unstored, path) {
			t.Errorf("%s is stored: %t; a new parameter belongs in Params and in its function fields", path, stored)
		}
		_, shown := reflect.TypeFor[Delivery]().FieldByName(path[strings.LastIndex(path, ".")+1:])
		if shown && reflect.DeepEqual(view, emptyView) {
			t.Errorf("%s does not reach the Delivery", path)
		}
	})
}
