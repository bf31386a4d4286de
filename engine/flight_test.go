package engine

import (
	"fmt"
	"hash/crc32"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/transport"
)

// A manner is how a receiver of a stallingEgress treats a request.
type manner uint8

const (
	accepts manner = iota
	errs           // responds with 500
	stalls         // does not read the request until the egress is released
	hangs          // reads it, and does not respond until then
	crowds         // needs a handshake, for which the CPU has no time
	resets         // reads it, closes the connection, and accepts it when it is resent
)

// stallingEgress stands in for the network. It notes which payloads the requests use.
type stallingEgress struct {
	Egress
	released chan struct{}
	release  func()

	mu       sync.Mutex
	manners  map[string]manner          // by the first segment of the path
	stalled  map[weak.Pointer[byte]]int // sizes of the copies of stalled requests
	copies   []weak.Pointer[byte]       // of the requests with at least maxSmall
	waiting  int                        // requests that stall or hang
	received map[string][]uint32        // checksums of the accepted bodies, by path
}

func (n *stallingEgress) Do(req *transport.Request, res *transport.Result) {
	*res = transport.Result{Status: 200, Outcome: transport.Delivered, Connected: true, Started: time.Now(), Latency: time.Millisecond}
	name, _, _ := strings.Cut(req.URI[1:], "/")
	sum, body := crc32.ChecksumIEEE(req.Body), weak.Make(&req.Body[0])
	n.mu.Lock()
	defer n.mu.Unlock()
	how := n.manners[name]
	if how == crowds && req.MaxHandshakesWaiting > 0 && req.Account != 0 {
		*res = transport.Result{Code: transport.CodeConnectionRefused, Local: true, Postponed: true, Started: time.Now()}
		return
	}
	if len(req.Body) >= maxSmall {
		n.copies = append(n.copies, body)
	}
	if how == stalls {
		n.stalled[body] = len(req.Body)
	} else if req.Written != nil {
		req.Written()
	}
	switch how {
	case errs:
		res.Status, res.Outcome, res.Code = 500, transport.Failed, transport.CodeHTTPStatus
		return
	case resets:
		n.manners[name] = accepts
		if req.Written != nil && !req.Restore() {
			res.Status, res.Outcome, res.Code = 0, transport.Failed, transport.CodeConnectionReset
			return
		}
		sum = crc32.ChecksumIEEE(req.Body)
	case stalls, hangs:
		n.waiting++
		n.mu.Unlock()
		<-n.released
		n.mu.Lock()
	}
	n.received[req.URI] = append(n.received[req.URI], sum)
}

// A flightShop is a shop on a stallingEgress.
type flightShop struct {
	*shop
	network stallingEgress
}

// simulateFlight runs test with a shop whose messages are retried once, after five seconds.
func simulateFlight(t *testing.T, change func(*Options), test func(*testing.T, *flightShop)) {
	simulate(t, func(t *testing.T) {
		s := new(flightShop)
		n := &s.network
		n.released, n.manners = make(chan struct{}), map[string]manner{}
		n.stalled, n.received = map[weak.Pointer[byte]]int{}, map[string][]uint32{}
		n.release = sync.OnceFunc(func() { close(n.released) })
		defer n.release()
		s.shop = newShop(t, func(o *Options) {
			n.Egress, o.Transport = o.Transport, n
			if change != nil {
				change(o)
			}
		}, 5*time.Second)
		test(t, s)
	})
}

// behave sets the manner of the receivers whose path begins with name.
func (s *flightShop) behave(name string, how manner) {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	s.network.manners[name] = how
}

// after lets time pass, and returns when the engine has nothing left to do.
func (*flightShop) after(d time.Duration) {
	synctest.Sleep(d)
}

func (s *flightShop) at(port int, path string) Target {
	return targetOf(s.t, fmt.Sprintf("http://127.0.0.1:%d%s", port, path))
}

func (s *flightShop) addEndpoints(n int, name string) (ids []fanout.ID) {
	for i := range n {
		ids = append(ids, s.addEndpoint(fanout.Endpoint{Target: s.at(9, fmt.Sprintf("/%s/%d", name, i))}))
	}
	return ids
}

func (s *flightShop) send(a AccountID, to Target, body string) DeliveryID {
	s.t.Helper()
	r, err := s.e.Send(s.t.Context(), a, sendTo(to, body))
	s.check(err)
	return r.ID
}

// wantReceived checks that a path has accepted exactly this body, once.
func (s *flightShop) wantReceived(path, body string) {
	s.t.Helper()
	if got := s.network.received[path]; len(got) != 1 || got[0] != crc32.ChecksumIEEE([]byte(body)) {
		s.t.Errorf("%s has accepted bodies with the checksums %v, want its one body", path, got)
	}
}

// copiesAlive returns how many of the requests' bodies are still in memory.
func (s *flightShop) copiesAlive() (n int) {
	runtime.GC()
	runtime.GC() // empties the pools
	for _, body := range s.network.copies {
		if body.Value() != nil {
			n++
		}
	}
	return n
}

const maxSmall, largeBytes = 16 << 10, 20 << 10

var largePayload = `"` + strings.Repeat("x", largeBytes-2) + `"`

func clearAndEncrypted(t *testing.T, test func(*testing.T, *flightShop)) {
	t.Run("clear", func(t *testing.T) { simulateFlight(t, nil, test) })
	t.Run("encrypted", func(t *testing.T) {
		simulateFlight(t, func(o *Options) { o.Keyring = newKeyring(t, newKeyLine(t, "k1")) }, test)
	})
}

func TestAttemptsOfMessageShareOneCopyOfItsPayload(t *testing.T) {
	t.Parallel()
	clearAndEncrypted(t, func(t *testing.T, s *flightShop) {
		s.behave("first", stalls)
		s.behave("retry", errs)
		s.addEndpoints(3, "first")
		s.addEndpoints(10, "retry")
		resent := s.addEndpoints(2, "resend")
		msg := s.create(largePayload)
		s.after(time.Second)
		s.behave("retry", stalls)
		s.behave("resend", stalls)
		s.check(s.e.Messages().Resend(t.Context(), s.a, s.app, msg, resent[0]))
		s.after(7 * time.Second)
		if n := &s.network; n.waiting != 14 || len(n.stalled) != 1 || metric(t, s.e, "harepost_attempt_payload_bytes") != largeBytes {
			t.Errorf("%d attempts hold %d copies, want 14 and 1", n.waiting, len(n.stalled))
		}
		s.network.release()
		s.drain()
		s.wantReceived("/retry/9", largePayload)
	})
}

func TestExpungedPayloadIsNotSentFromSharedCopy(t *testing.T) {
	t.Parallel()
	simulateFlight(t, nil, func(t *testing.T, s *flightShop) {
		s.behave("first", stalls)
		s.behave("retry", errs)
		s.addEndpoints(1, "first")
		retried := s.addEndpoints(1, "retry")[0]
		msg := s.create(largePayload)
		s.after(time.Second)
		s.check(s.e.History().ExpungePayload(t.Context(), s.a, s.app, msg))
		s.after(7 * time.Second)
		if d := s.delivery(msg, retried); d.Status != StatusCanceled || len(s.network.copies) != 2 {
			t.Errorf("%s after %d requests, want canceled after 2", d.Status, len(s.network.copies))
		}
	})
}

func TestWaitingAttemptsHoldNoLargePayload(t *testing.T) {
	t.Parallel()
	simulateFlight(t, func(o *Options) { o.State.InMemoryDeliveries = 1 }, func(t *testing.T, s *flightShop) {
		s.behave("hangs", hangs)
		s.addEndpoints(1, "hangs")
		for _, post := range []func(){
			func() { s.create(largePayload) },
			func() { s.send(s.a, s.at(9, "/hangs"), largePayload) },
			func() { s.send(s.a, s.at(9, "/hangs"), largePayload[:maxSmall]) },
		} {
			post()
			s.after(time.Second)
		}
		// Later work moves these deliveries to the disk, and replaces them in the applier's buffers.
		s.behave("hangs", accepts)
		for range 3 {
			s.create("{}")
			s.after(time.Second)
		}
		if alive := s.copiesAlive(); s.network.waiting != 3 || alive != 1 {
			t.Errorf("%d attempts wait with %d payloads, want 3 with only the small one", s.network.waiting, alive)
		}
		s.network.release()
		s.after(time.Second)
	})
}

func TestRepeatedRequestHasTheReleasedPayload(t *testing.T) {
	t.Parallel()
	clearAndEncrypted(t, func(t *testing.T, s *flightShop) {
		s.behave("once", resets)
		ep := s.addEndpoints(1, "once")[0]
		if d := s.awaitStatus(s.create(largePayload), ep, StatusDelivered); len(d.Attempts) != 1 {
			t.Errorf("%d attempts, want 1", len(d.Attempts))
		}
		s.wantReceived("/once/0", largePayload)
	})
}

func TestPostponedHandshakeUsesNoSlotAndNoAttempt(t *testing.T) {
	t.Parallel()
	simulateFlight(t, func(o *Options) { o.MaxInFlight = 8 }, func(t *testing.T, s *flightShop) {
		s.behave("cold", crowds)
		cold, warm := s.addEndpoints(20, "cold"), s.addEndpoint(fanout.Endpoint{Target: s.at(10, "/warm")})
		message := s.create(largePayload)
		s.awaitStatus(message, warm, StatusDelivered)
		s.after(2 * time.Second)
		for name, want := range map[string]float64{
			`harepost_attempts_deferred{reason="handshake"}`: 20, "harepost_attempts_in_flight": 0, "harepost_attempt_payload_bytes": 0,
		} {
			if got := metric(t, s.e, name); got != want {
				t.Errorf("%s is %v, want %v", name, got, want)
			}
		}
		s.behave("cold", accepts)
		for _, ep := range cold {
			if d := s.awaitStatus(message, ep, StatusDelivered); len(d.Attempts) != 1 {
				t.Errorf("%d attempts, want 1", len(d.Attempts))
			}
		}
	})
}

// The payloads in flight are bounded, and a receiver that does not read leaves space to others.
func TestStalledPayloadsAreBoundedAndDelayNoOthers(t *testing.T) {
	t.Parallel()
	const limit, sends = 32 * largeBytes, 40
	huge := strings.Repeat("x", limit+1)
	change := func(o *Options) { o.MaxPayloadBytesInFlight, o.MaxInFlight, o.LogSegmentBytes = limit, 48, 2<<20 }
	simulateFlight(t, change, func(t *testing.T, s *flightShop) {
		s.behave("stalls", stalls)
		var ids []DeliveryID
		for i := range sends {
			ids = append(ids, s.send(s.a, s.at(9, fmt.Sprint("/stalls/", i)), largePayload))
			s.after(0)
		}
		held := len(s.network.stalled)
		if held == 0 || held*largeBytes > limit/2 {
			t.Fatalf("%d payloads are in flight, want at most %d", held, limit/2/largeBytes)
		}
		for name, want := range map[string]int{
			"harepost_attempt_payload_bytes":                     held * largeBytes,
			"harepost_attempts_in_flight":                        held,
			`harepost_attempts_deferred{reason="payload_bytes"}`: sends - held,
		} {
			if got := metric(t, s.e, name); got != float64(want) {
				t.Errorf("%s is %v, want %d", name, got, want)
			}
		}

		_, err := s.e.Cancel(t.Context(), s.a, ids[sends-1])
		s.check(err)
		s.behave("stalls", accepts)
		last := fmt.Sprint("/stalls/", sends-1)
		s.send(s.a, s.at(9, last), "small")
		s.send(s.a, s.at(10, "/host"), largePayload)
		s.send(newAccount(t, s.e), s.at(9, "/account"), huge)
		s.addEndpoints(1, "app")
		s.create(largePayload)
		s.after(time.Second)
		s.wantReceived("/host", largePayload)
		s.wantReceived("/account", huge)
		s.wantReceived("/app/0", largePayload)
		s.wantReceived(last, "small")

		s.network.release()
		for _, id := range ids[:sends-1] {
			if d := await(t, s.e, s.a, id); d.Status != StatusDelivered || len(d.Attempts) != 1 {
				t.Errorf("%s after %d attempts, want delivered after 1", d.Status, len(d.Attempts))
			}
		}
		s.wantReceived(last, "small")
	})
}

func TestDeferredDeliveriesDoNotDelayCloseAndSurviveIt(t *testing.T) {
	t.Parallel()
	simulateFlight(t, func(o *Options) { o.MaxPayloadBytesInFlight = 1 }, func(t *testing.T, s *flightShop) {
		s.behave("stalls", stalls)
		for i := range 3 {
			s.send(s.a, s.at(9, fmt.Sprint("/stalls/", i)), largePayload)
		}
		s.after(time.Second)
		time.AfterFunc(time.Second, s.network.release)
		began := time.Now()
		s.check(s.e.Close())
		if took := time.Since(began); took >= 2*time.Second || len(s.network.copies) != 1 {
			t.Errorf("closed after %v and %d requests, want it after the one in flight", took, len(s.network.copies))
		}
		s.e = openEngine(t, s.opts)
		s.drain()
		synctest.Wait()
		for i := range 3 {
			s.wantReceived(fmt.Sprint("/stalls/", i), largePayload)
		}
	})
}

// Endpoints that responded quickly before are in the band that may use every slot.
func TestHangingEndpointsOfOneApplicationDoNotDelayAnother(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]int{"untried": 0, "healthy until now": 1} {
		t.Run(name, func(t *testing.T) {
			simulateFlight(t, func(o *Options) { o.MaxInFlight = 64 }, func(t *testing.T, s *flightShop) {
				s.addEndpoints(100, "many")
				for range before {
					s.create("{}")
					s.drain()
				}
				s.behave("many", hangs)
				s.create("{}")
				other, _, err := s.e.Catalog().CreateApp(t.Context(), s.a, fanout.App{Name: "Other", UID: "other"}, false)
				s.check(err)
				for _, wait := range []time.Duration{time.Second, 10 * time.Second} { // before and after they count as slow
					s.after(wait)
					path := fmt.Sprint("/other/", wait)
					_, err := s.e.Catalog().CreateEndpoint(t.Context(), s.a, other.ID, fanout.Endpoint{Target: s.at(10, path)})
					s.check(err)
					_, _, err = s.e.Messages().Create(t.Context(), s.a, "other", &fanout.Message{EventType: "a", Payload: []byte("{}")}, 0, nil)
					s.check(err)
					s.after(0)
					s.wantReceived(path, "{}")
				}
				if got, want := metric(t, s.e, `harepost_attempts_deferred{reason="application"}`), 100-s.network.waiting; got != float64(want) {
					t.Errorf("%v attempts are deferred, want %d", got, want)
				}
				s.network.release()
				s.drain()
			})
		})
	}
}

func TestLargePayloadsToRestrictedEndpointsHaveAPace(t *testing.T) {
	t.Parallel()
	simulateFlight(t, nil, func(t *testing.T, s *flightShop) {
		const each = 64 // copies of 32 KiB, which take 125 ms
		received := func() int {
			s.network.mu.Lock()
			defer s.network.mu.Unlock()
			return len(s.network.received)
		}
		s.addEndpoints(each, "own")
		for i := range each {
			s.addEndpoint(fanout.Endpoint{Target: s.at(9000, fmt.Sprint("/restricted/", i)), ByCustomer: true})
		}
		s.create(`"` + strings.Repeat("x", 32<<10-2) + `"`)
		s.after(55 * time.Millisecond)
		if paced := received() - each; paced < each/4 || paced > each*3/4 {
			t.Errorf("%d of %d restricted endpoints have the message after 55 ms, want about half", paced, each)
		}
		if s.after(time.Second); received() != 2*each {
			t.Errorf("%d of %d endpoints have the message", received(), 2*each)
		}
	})
}
