package engine

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/randtest"
)

func onCrashableDisk(o *Options) { o.FS = vfs.NewCrashableMem() }

// cutPower makes the next restart see only the data that survives a power cut now.
func (s *shop) cutPower(cfg vfs.CrashCloneCfg) { s.opts.FS = s.opts.FS.(*vfs.MemFS).CrashClone(cfg) }

// Every acknowledged message reaches every endpoint, and no recorded success is repeated.
func TestPowerCutLosesNoMessage(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(randtest.Seed(t), 6))
	var mu sync.Mutex
	acked, received := make(map[fanout.ID]string), make(map[string]string) // payloads, by id
	var recorded sync.Map
	target := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		id := r.Header.Get("X-Harepost-Delivery")
		if _, ok := recorded.Load(id); ok {
			t.Errorf("%s was repeated after its success was recorded", id)
		}
		if id[20]%3 == 0 && r.Header.Get("X-Harepost-Attempt") == "1" {
			w.WriteHeader(400)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		received[id] = string(body)
	})
	s := newShop(t, onCrashableDisk, time.Millisecond)
	var endpoints []fanout.ID
	for range 3 {
		endpoints = append(endpoints, s.addEndpoint(fanout.Endpoint{Target: target}))
	}
	for cut := range randtest.Runs(t, 10) {
		const senders, each = 4, 10
		var running sync.WaitGroup
		progress := make(chan error, senders*each)
		for sender := range senders {
			running.Go(func() {
				for i := range each {
					m, _, err := s.tryCreate(fmt.Sprint(cut, sender, i), "", nil)
					mu.Lock()
					acked[m.ID] = string(m.Payload)
					mu.Unlock()
					progress <- err
				}
			})
		}
		for range rng.IntN(senders * each) {
			s.check(<-progress)
		}
		if rng.IntN(2) == 0 {
			s.check(s.e.state().Flush()) // the next start then rebuilds in-memory deliveries
		}
		page, err := s.e.Deliveries().List(s.a, Filter{Status: StatusDelivered}, DeliveryID{}, 500)
		s.check(err)
		for _, d := range page.Deliveries {
			recorded.Store(d.ID.String(), true)
		}
		mu.Lock()
		durable := maps.Clone(acked)
		mu.Unlock()
		s.cutPower(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		running.Wait()
		acked, s.opts.State.InMemoryDeliveries = durable, 1+rng.IntN(100)
		s.restart()
	}
	s.drain()
	s.verify()
	mu.Lock()
	defer mu.Unlock()
	for msg, payload := range acked {
		attempts := 0
		for _, ep := range endpoints {
			d := s.delivery(msg, ep)
			if got := received[d.ID.String()]; d.Status != StatusDelivered || got != payload {
				t.Fatalf("message %q is %s, and arrived as %q", payload, d.Status, got)
			}
			attempts += len(d.Attempts)
		}
		if got := len(s.attempts(msg)); got != attempts {
			t.Fatalf("message %q has %d attempts in the history, and %d in its deliveries", payload, got, attempts)
		}
	}
}

func TestOneKeyOrEventIDOneMessageOverAPowerCut(t *testing.T) {
	t.Parallel()
	s := newShop(t, onCrashableDisk)
	key := &[16]byte{1}
	var byKey, byEventID atomic.Int64
	var first atomic.Pointer[fanout.Message]
	for range 2 {
		var running sync.WaitGroup
		for i := range 50 {
			running.Go(func() {
				m, replayed, err := s.tryCreate(markBody, "", key)
				first.CompareAndSwap(nil, &m)
				if want := first.Load(); err != nil || m.ID != want.ID || string(m.Payload) != string(want.Payload) {
					t.Errorf("one key gave %+v and %+v: %v", *want, m, err)
				}
				if !replayed {
					byKey.Add(1)
				}
			})
			running.Go(func() {
				_, replayed, err := s.tryCreate("{}", "evt-1", &[16]byte{2, byte(i)})
				if err != nil && !errors.Is(err, fanout.ErrConflict) {
					t.Error(err)
				}
				if err == nil && !replayed {
					byEventID.Add(1)
				}
			})
		}
		running.Wait()
		s.cutPower(vfs.CrashCloneCfg{})
		s.restart()
		s.skip(11 * time.Hour)
	}
	if byKey.Load() != 1 || byEventID.Load() != 1 {
		t.Errorf("one key created %d messages, and one event id %d", byKey.Load(), byEventID.Load())
	}
	if _, replayed, err := s.tryCreate("{}", "", key); err != nil || replayed {
		t.Errorf("after 22 hours: replayed %t, %v", replayed, err)
	}
}

// An acknowledged recovery keeps all its deliveries through a power cut.
func TestMessageRecoverySurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	const failed = 600 // needs several commands
	box := newPostbox(t, 200)
	simulate(t, func(t *testing.T) {
		s := newShop(t, onCrashableDisk)
		ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
		s.create("delivered")
		s.drain()
		box.status.Store(400)
		for i := range failed {
			s.create(fmt.Sprint(i))
		}
		s.drain()
		s.check(s.e.Quiesce(t.Context()))
		s.startTask(fanout.Failed, ep)
		s.cutPower(vfs.CrashCloneCfg{})
		s.restart()
		s.awaitJobs()
		s.drain()
		got, want := make(map[string]int), map[string]int{"delivered": 1}
		for _, body := range box.received() {
			got[body]++
		}
		for i := range failed {
			want[fmt.Sprint(i)] = 2
		}
		if !maps.Equal(got, want) {
			t.Errorf("requests by payload: %v", got)
		}
		s.verify()
	})
}

func TestNextLeaderContinuesMessages(t *testing.T) {
	t.Parallel()
	box, log := newPostbox(t, 200), newSharedLog(randtest.Seed(t))
	first, second := log.member(), log.member()
	s := &shop{t: t, e: openMember(t, first, vfs.NewMem())}
	next := openMember(t, second, vfs.NewMem())
	first.lead(t)
	s.addApp()
	s.addEndpoint(fanout.Endpoint{Target: box.target})
	s.check(s.e.Quiesce(t.Context()))
	key := &[16]byte{1}
	m, _, err := s.tryCreate(markBody, "", key)
	s.check(err)
	first.follow(t)
	if _, _, err := s.tryCreate("{}", "", nil); !errors.Is(err, ErrNotLeader) {
		t.Errorf("on a follower: %v", err)
	}

	previous := s.e
	s.e = next
	second.lead(t)
	if again, replayed, err := s.tryCreate(markBody, "", key); err != nil || !replayed || again.ID != m.ID {
		t.Errorf("the same key at the next leader: %+v, replayed %t, %v", again, replayed, err)
	}
	s.drain()
	if got := box.received(); len(got) != 1 || got[0] != markBody {
		t.Errorf("received %q", got)
	}
	first.deliverUpTo(all)
	assertSame(t, "the follower", dumpState(t, previous), dumpState(t, next))
}
