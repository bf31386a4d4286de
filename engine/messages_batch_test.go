package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// batchOf returns messages to the shop with the payloads "name-0" and so on.
func batchOf(name any, count int) []MessageRequest {
	requests := make([]MessageRequest, count)
	for i := range requests {
		requests[i] = MessageRequest{App: "shop", Message: fanout.Message{EventType: "paid", Payload: fmt.Appendf(nil, `"%v-%d"`, name, i)}}
	}
	return requests
}

func (s *shop) createBatch(requests []MessageRequest, o MessageBatchOptions) error {
	return s.e.Messages().CreateBatch(s.t.Context(), s.a, requests, o)
}

// storedPayloads returns how many of the shop's messages have each payload.
func (s *shop) storedPayloads() map[string]int {
	s.t.Helper()
	counts := map[string]int{}
	for cursor := (fanout.Cursor[fanout.ID]{Limit: 250}); ; {
		page, err := s.e.History().Messages(s.t.Context(), s.a, s.app, fanout.Filter{WithContent: true}, cursor)
		s.check(err)
		for _, m := range page.Items {
			counts[string(m.Payload)]++
			cursor.From = m.ID
		}
		if page.Done {
			return counts
		}
	}
}

// Batches race with their own repeats and with a power cut, and are then repeated.
func TestRepeatedBatchesStoreEachMessageOnceThroughPowerCuts(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(randtest.Seed(t), 7))
	for range randtest.Runs(t, 6) {
		s := newShop(t, onCrashableDisk)
		const batches = 4
		var sizes, kinds [batches]int
		for n := range batches {
			sizes[n], kinds[n] = 1+rng.IntN(2)*rng.IntN(1100), rng.IntN(4)
		}
		send := func(n int) []MessageRequest {
			requests, o := batchOf(n, sizes[n]), MessageBatchOptions{IsWhole: kinds[n]&1 != 0}
			if kinds[n]&2 != 0 {
				o.Idempotency = &[16]byte{byte(n)}
			} else {
				for i := range requests {
					requests[i].Message.EventID = fmt.Sprint(n, "-", i)
				}
			}
			if err := s.createBatch(requests, o); err != nil || slices.ContainsFunc(requests, func(r MessageRequest) bool { return r.Err != nil }) {
				t.Errorf("batch %d is not accepted whole: %v", n, err)
			}
			return requests
		}
		done := make(chan []MessageRequest, 2*batches)
		var running sync.WaitGroup
		for n := range 2 * batches {
			running.Go(func() { done <- send(n % batches) })
		}
		acknowledged := map[string]fanout.ID{}
		for range rng.IntN(2 * batches) {
			for _, r := range <-done {
				acknowledged[string(r.Message.Payload)] = r.ID
			}
		}
		s.cutPower(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(100), RNG: rng})
		running.Wait()
		s.restart()
		want := map[string]int{}
		for n := range batches {
			for _, r := range send(n) {
				want[string(r.Message.Payload)] = 1
				if id, was := acknowledged[string(r.Message.Payload)]; was && (id != r.ID || !r.IsDuplicate) {
					t.Fatalf("the acknowledged message %s was created again", r.Message.Payload)
				}
			}
		}
		must.Equal(t, "the stored messages", s.storedPayloads(), want)
		must.Equal(t, "the keys that are held", s.e.core.Keys.Len(), 0)
		s.verify()
	}
}

func TestWholeBatchIsRefusedForItsLastMessage(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	create := func(isWhole bool) ([]MessageRequest, error) {
		requests := batchOf("a", 600)
		requests[599].Message.Payload = []byte(strings.Repeat("1", s.e.log.MaxCommandBytes()))
		return requests, s.createBatch(requests, MessageBatchOptions{IsWhole: isWhole})
	}
	if requests, err := create(true); !errors.Is(err, ErrTooLarge) || requests[599].Err != err || len(s.storedPayloads()) > 0 {
		t.Errorf("a whole batch: %v, and %d stored", err, len(s.storedPayloads()))
	}
	if requests, err := create(false); err != nil || !errors.Is(requests[599].Err, ErrTooLarge) || len(s.storedPayloads()) != 599 {
		t.Errorf("another batch: %v, its last message %v, and %d stored", err, requests[599].Err, len(s.storedPayloads()))
	}
}

// A laggingLog takes 400 ms of simulated time for each part of a batch, one after the other.
type laggingLog struct {
	panickingLog
	turn chan struct{}
}

func (l *laggingLog) OpenLog(o LogOptions) (Log, error) {
	_, err := l.panickingLog.OpenLog(o)
	l.turn = make(chan struct{}, 1)
	return l, err
}

func (l *laggingLog) AppendBatch(term uint64, batch []Proposal) error {
	if command.IsAccept(batch[0].Cmd) || command.IsMessage(batch[0].Cmd) {
		l.turn <- struct{}{}
		time.Sleep(400 * time.Millisecond)
		<-l.turn
	}
	return l.Log.AppendBatch(term, batch)
}

func TestOverloadRefusesBatchesWholeOrNotAtAll(t *testing.T) {
	withClinic(t, func(o *Options) { o.Replica, o.SendsAtOnce = new(laggingLog), 128 }, func(c *clinic) {
		const batches, size = 12, 520
		var whole, refused atomic.Int64
		count := func(errs []error) {
			switch busy := slices.DeleteFunc(errs, func(err error) bool { return err == nil }); {
			case len(busy) == 0:
				whole.Add(1)
			case len(busy) == size && errors.Is(busy[0], ErrBusy):
				refused.Add(1)
			default:
				t.Errorf("%d of %d were refused: %v", len(busy), size, busy[0])
			}
		}
		var running sync.WaitGroup
		for n := range batches {
			running.Go(func() {
				sends, errs := make([]*Send, size), make([]error, size)
				for i := range sends {
					sends[i] = sendTo(targetOf(t, clinicHost+"/"), "x")
					sends[i].NotBefore = time.Now().Add(time.Hour)
				}
				for i, r := range sendBatch(c.e, c.a, sends...) {
					errs[i] = r.Err
				}
				count(errs)
			})
			running.Go(func() {
				requests, errs := batchOf(n, size), make([]error, size)
				err := c.createBatch(requests, MessageBatchOptions{})
				for i := range errs {
					errs[i] = errors.Join(err, requests[i].Err)
				}
				count(errs)
			})
		}
		running.Wait()
		synctest.Wait()
		if whole.Load() < 6 || refused.Load() == 0 {
			t.Errorf("%d batches were accepted and %d refused, want those of five seconds, and not all", whole.Load(), refused.Load())
		}
		stored := c.e.state().Pending() + int64(len(c.storedPayloads()))
		must.Equal(t, "the stored sends and messages", stored, whole.Load()*size)
	})
}
