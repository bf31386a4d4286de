package engine

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// A scriptedEgress responds as the URL's path says. "/500,200/30" fails the first attempt and
// accepts the others, with bodies of 30 bytes. A path that ends in "/held" first waits for release,
// and one that ends in "/drips" does so after it has begun its response.
type scriptedEgress struct {
	Egress
	released chan struct{}
	release  func()

	mu       sync.Mutex
	requests []transport.Request
}

func (n *scriptedEgress) CheckKnown(host string, _ uint16) (bool, error) {
	if strings.HasPrefix(host, "private.") {
		return true, &transport.BlockedError{Host: host}
	}
	return true, nil
}

func (n *scriptedEgress) Do(req *transport.Request, res *transport.Result) {
	seen := *req
	seen.Headers, seen.Secrets = slices.Clone(req.Headers), slices.Clone(req.Secrets)
	n.mu.Lock()
	n.requests = append(n.requests, seen)
	n.mu.Unlock()
	if req.Written != nil {
		req.Written()
	}
	parts := append(strings.Split(req.URI, "/"), "")
	statuses := strings.Split(parts[1], ",")
	status, _ := strconv.Atoi(statuses[min(req.Attempt, len(statuses))-1])
	size, _ := strconv.Atoi(parts[2])
	*res = transport.Result{Status: status, Outcome: transport.Delivered, Connected: true, Started: time.Now(), Latency: time.Millisecond}
	if status != http.StatusOK {
		res.Code, res.Outcome = transport.CodeHTTPStatus, map[bool]transport.Outcome{true: transport.Rejected}[status < 500]
	}
	if c := req.Capture; c != nil && (status != http.StatusOK || !c.OnlyFailures) {
		res.Response = &transport.Response{Header: http.Header{"X-Job": {"job-mark"}}, Body: bytes.Repeat([]byte("r"), size)}
		if size > maxSmall && !c.Reserve(size, time.Now().Add(req.Timeout)) {
			res.Response.Body, res.Response.BodyTruncated = res.Response.Body[:maxSmall], true
		}
	}
	if strings.HasSuffix(req.URI, "/held") || strings.HasSuffix(req.URI, "/drips") {
		<-n.released
	}
}

// A callbackShop is a shop on a scriptedEgress. Its callbacks go to port 2, and its sends to port 1.
type callbackShop struct {
	flightShop
	egress scriptedEgress
}

func simulateCallbacks(t *testing.T, change func(*Options), test func(*testing.T, *callbackShop)) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := new(callbackShop)
		n := &s.egress
		n.released = make(chan struct{})
		n.release = sync.OnceFunc(func() { close(n.released) })
		defer n.release()
		s.shop = newShop(t, func(o *Options) {
			n.Egress, o.Transport = o.Transport, n
			if change != nil {
				change(o)
			}
		})
		test(t, s)
	})
}

func (s *callbackShop) callback(path string) *Callback {
	return &Callback{Target: s.at(2, path), Method: "PUT", Policy: sendTo(Target{}, "").Policy, Headers: []Header{{Name: "X-Token", Value: "token-mark"}}}
}

// post sends to a path with both callbacks, and lets a second pass.
func (s *callbackShop) post(path string, change func(*Send)) DeliveryID {
	s.t.Helper()
	send := sendTo(s.at(1, path), "x")
	send.Callback, send.FailureCallback = s.callback("/200"), s.callback("/200")
	if change != nil {
		change(send)
	}
	r, err := s.e.Send(s.t.Context(), s.a, send)
	s.check(err)
	s.after(time.Second)
	return r.ID
}

func (s *callbackShop) get(id DeliveryID) Delivery {
	s.t.Helper()
	d, err := s.e.Delivery(s.t.Context(), s.a, id, ReadOptions{Payload: true})
	s.check(err)
	return d
}

type callbackBody struct {
	Type, Status string
	ID           string `json:"queue_id"`
	Attempt      int
	Response     struct {
		Status    int
		Headers   http.Header
		Body      string
		Truncated bool `json:"body_truncated"`
	}
}

// callbacksOf returns the callbacks that the attempts of a delivery name, with their bodies. It
// checks that no other delivery claims to be one.
func (s *callbackShop) callbacksOf(id DeliveryID) (callbacks []Delivery, bodies []callbackBody) {
	s.t.Helper()
	for _, a := range s.get(id).Attempts {
		for _, callback := range [...]DeliveryID{a.CallbackID, a.FailureCallbackID} {
			if callback.IsZero() {
				continue
			}
			d, body := s.get(callback), callbackBody{}
			if !d.QStash.Enabled {
				s.check(json.Unmarshal(d.Body, &body))
			}
			if d.CallbackOf != id.String() || d.Callback != nil || d.FailureCallback != nil {
				s.t.Errorf("the callback of %s is %+v", id, d)
			}
			callbacks, bodies = append(callbacks, d), append(bodies, body)
		}
	}
	page, err := s.e.Deliveries().List(s.a, Filter{CallbackOf: id.String()}, DeliveryID{}, 100)
	if s.check(err); len(page.Deliveries) != len(callbacks) {
		s.t.Errorf("%d callbacks are listed, and the attempts name %d", len(page.Deliveries), len(callbacks))
	}
	return callbacks, bodies
}

// wantReports checks that a delivery has exactly these callbacks, and that they are delivered.
func (s *callbackShop) wantReports(id DeliveryID, want ...string) {
	s.t.Helper()
	var got []string
	callbacks, bodies := s.callbacksOf(id)
	for i, b := range bodies {
		got = append(got, fmt.Sprint(strings.TrimPrefix(b.Type, "delivery."), " ", b.Attempt, " ", b.Status, " ", b.Response.Status))
		if b.ID != id.String() || callbacks[i].Status != StatusDelivered {
			s.t.Errorf("the callback about %s is %s", b.ID, callbacks[i].Status)
		}
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("callbacks %q, want %q", got, want)
	}
}

func reportEachAttempt(s *Send) { s.Callback.EachAttempt = true }

func TestCallbacksReportEveryEndButACancellation(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, s *callbackShop) {
		s.wantReports(s.post("/500,200", nil), "ended 2 delivered 200")
		s.wantReports(s.post("/500,200", reportEachAttempt), "retrying 1 retrying 500", "ended 2 delivered 200")
		s.wantReports(s.post("/200", func(s *Send) { s.Callback = nil }))
		s.wantReports(s.post("/404", func(s *Send) { s.Callback = nil }), "failed 1 rejected 404")

		dead := s.post("/500,500,500,200", nil)
		succeeds(t)(s.e.Replay(t.Context(), s.a, dead))
		s.after(time.Second)
		s.wantReports(dead, "ended 3 dead_letter 500", "failed 3 dead_letter 500", "ended 4 delivered 200")

		expired := s.post("/200", func(send *Send) { send.ExpiresAt = s.e.Now().Add(-time.Second) })
		s.wantReports(expired, "ended 1 dead_letter 0", "failed 1 dead_letter 0")

		canceled := s.post("/200/0/held", reportEachAttempt)
		succeeds(t)(s.e.Cancel(t.Context(), s.a, canceled))
		s.egress.release()
		s.after(time.Second)
		if s.wantReports(canceled); len(s.get(canceled).Attempts) != 1 {
			t.Error("the attempt in flight is not recorded")
		}
		whole, accepted := metric(t, s.e, `harepost_callbacks_total{result="whole"}`), metric(t, s.e, "harepost_sends_accepted_total")
		if whole != 9 || accepted != 7+9 || s.e.state().Pending() != 0 {
			t.Errorf("%v callbacks, %v accepted, %d pending", whole, accepted, s.e.state().Pending())
		}
		s.verify()
	})
}

func TestCallbackIsSignedDelayedAndRetriedBesideItsSource(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, s *callbackShop) {
		id := s.post("/404/30", func(send *Send) { // as a dead letter, it blocks its ordering key
			send.OrderingKey, send.Flow, send.Labels = "k", Flow{Key: "f", Rate: MinRate}, []string{"l"}
			send.Callback, send.FailureCallback = nil, s.callback("/500,200")
			send.FailureCallback.Delay = time.Minute
		})
		if callbacks, _ := s.callbacksOf(id); callbacks[0].Status != StatusQueued {
			t.Errorf("%s before its delay has passed", callbacks[0].Status)
		}
		s.after(time.Minute)
		s.wantReports(id, "failed 1 rejected 404")
		callbacks, bodies := s.callbacksOf(id)
		if d, r := callbacks[0], bodies[0].Response; len(d.Attempts) != 2 || d.Labels != nil || len(r.Body) != 30 || r.Truncated || r.Headers.Get("X-Job") == "" {
			t.Errorf("%+v with %+v", d, r)
		}
		req := s.egress.requests[2]
		if req.Method != "PUT" || len(req.Secrets) != 1 || req.Capture != nil || fmt.Sprint(req.Headers) != "[{X-Token token-mark} {Content-Type application/json}]" {
			t.Errorf("request %+v", req)
		}
	})
}

func TestCallbackTargetsPassTheGuardAndTheDomainRules(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, s *callbackShop) {
		verifyByHand(t, s.e, s.a, "example.com")
		to := func(host string) *Callback {
			c := s.callback("/200")
			c.Target = targetOf(t, "https://"+host+":443/200")
			return c
		}
		sends := []*Send{sendTo(s.at(1, "/200"), "x"), sendTo(s.at(1, "/200"), "x"), sendTo(s.at(1, "/200"), "x")}
		sends[0].Callback, sends[1].FailureCallback, sends[2].Callback = to("example.org"), to("private.example.com"), to("example.com")
		for i, inBatch := range sendBatch(s.e, s.a, sends...) {
			_, alone := s.e.Send(t.Context(), s.a, sends[i])
			for _, err := range []error{alone, inBatch.Err} {
				unverified, _ := errors.AsType[*DomainNotVerifiedError](err)
				blocked, _ := errors.AsType[*AddressBlockedError](err)
				if ok := [...]bool{unverified != nil && unverified.Field == "callback", blocked != nil && blocked.Field == "failure_callback", err == nil}; !ok[i] {
					t.Errorf("send %d: %#v", i, err)
				}
			}
		}
		id := s.post("/200", func(send *Send) {
			send.Target, send.Callback, send.NotBefore = to("example.com").Target, to("example.com"), s.e.Now().Add(time.Minute)
		})
		s.check(s.e.Accounts().DeleteDomain(t.Context(), s.a, "example.com"))
		s.after(time.Minute)
		callbacks, bodies := s.callbacksOf(id)
		if len(callbacks) != 2 || callbacks[0].Status != StatusRejected || callbacks[1].Status != StatusDelivered || bodies[1].Status != "rejected" {
			t.Errorf("after the removal of the domain: %+v", callbacks)
		}
	})
}

func TestCallbackIsCreatedOnceThroughDuplicatesAndPowerCuts(t *testing.T) {
	simulateCallbacks(t, onCrashableDisk, func(t *testing.T, s *callbackShop) {
		held := s.post("/200/0/held", nil) // it stays in memory, so a start rebuilds from its entry on
		flushed := s.post("/500,200", reportEachAttempt)
		succeeds(t)(machine{s.e}.Flush(t.Context()))
		replayed := s.post("/404", nil)
		var records [][]byte
		logged(t, s.e, func(_ uint64, k command.Kind, cmd []byte) {
			if k == command.KindAttempt {
				records = append(records, bytes.Clone(cmd))
			}
		})
		s.check(s.e.core.ProposeAll(t.Context(), walTerm, records))
		s.cutPower(vfs.CrashCloneCfg{})
		s.egress.release()
		s.restart()
		s.after(time.Second)
		s.wantReports(held, "ended 1 delivered 200")
		s.wantReports(flushed, "retrying 1 retrying 500", "ended 2 delivered 200")
		s.wantReports(replayed, "ended 1 rejected 404", "failed 1 rejected 404")
		if s.verify(); s.e.state().Pending() != 0 {
			t.Errorf("%d are pending", s.e.state().Pending())
		}
	})
}

func TestLastAttemptThatAChangeOvertakesIsReportedAsRetrying(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, s *callbackShop) {
		id := s.post("/500/0/held", func(send *Send) { send.Callback.EachAttempt, send.Policy.MaxAttempts = true, 1 })
		succeeds(t)(s.e.Jobs().Change(t.Context(), s.a, id, &Change{Target: s.at(1, "/200")}))
		s.egress.release()
		s.after(time.Second)
		s.wantReports(id, "retrying 1 retrying 500", "ended 2 delivered 200")
	})
}

func TestCallbackIsCreatedOnceThroughAChangeOfLeader(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, s *callbackShop) {
		l := newSharedLog(1)
		members, engines := []*member{l.member(), l.member()}, []*Engine{}
		for _, m := range members {
			o := testOptions(t, vfs.NewMem())
			o.Replica, o.Transport = m, &s.egress
			engines = append(engines, openEngine(t, o))
		}
		members[0].lead(t)
		s.e, s.a = engines[0], newAccount(t, engines[0])
		inFlight := s.post("/200/0/held", nil)
		recorded := s.post("/200", func(s *Send) { s.Callback.Delay = time.Minute })
		members[0].follow(t)
		members[1].lead(t)
		synctest.Wait()
		s.egress.release() // the attempts of both leaders end
		s.after(time.Minute)
		for _, s.e = range engines {
			s.wantReports(inFlight, "ended 1 delivered 200")
			s.wantReports(recorded, "ended 1 delivered 200")
		}
	})
}

func TestCallbackIsShortenedWhereSpaceIsLacking(t *testing.T) {
	d := &disk{FS: vfs.NewMem(), total: 1 << 30}
	d.free.Store(1 << 29)
	simulateCallbacks(t, func(o *Options) { o.FS = d }, func(t *testing.T, s *callbackShop) {
		want := func(id DeliveryID, bytes int, truncated bool) {
			t.Helper()
			s.wantReports(id, "ended 1 rejected 404", "failed 1 rejected 404")
			if _, bodies := s.callbacksOf(id); len(bodies[1].Response.Body) != bytes || bodies[1].Response.Truncated != truncated {
				t.Errorf("%d bytes, truncated: %t; want %d", len(bodies[1].Response.Body), bodies[1].Response.Truncated, bytes)
			}
		}
		want(s.post("/404/100000", nil), 100_000, false)
		want(s.post("/404/200000", nil), 100_000, true) // a log entry has 256 KiB

		send := sendTo(s.at(1, "/200"), "x")
		send.Callback, send.Metadata = s.callback("/200"), make([]byte, 100_000)
		if _, err := s.e.Send(t.Context(), s.a, send); !errors.Is(err, ErrTooLarge) {
			t.Errorf("a send whose callback may not fit: %v", err)
		}

		id := s.post("/404/100000/held", nil)
		d.free.Store(0)
		s.e.space.Check(s.e.state())
		s.egress.release()
		s.after(time.Second)
		if want(id, 1024, true); metric(t, s.e, `harepost_callbacks_total{result="truncated"}`) != 4 {
			t.Error("the truncated callbacks are not counted")
		}
	})
}

func TestLargeResponsesCountAsPayloadsInFlight(t *testing.T) {
	simulateCallbacks(t, func(o *Options) { o.MaxPayloadBytesInFlight = 50_000 }, func(t *testing.T, s *callbackShop) {
		var ids []DeliveryID
		for _, wait := range []time.Duration{0, 15 * time.Second, 0} { // the second waits in vain
			ids = append(ids, s.post("/200/60000/drips", nil))
			s.after(wait)
		}
		if held := metric(t, s.e, "harepost_attempt_payload_bytes"); held != 60_000 {
			t.Errorf("%v bytes are held, want one response", held)
		}
		s.egress.release()
		s.after(time.Second)
		for i, want := range []int{60_000, maxSmall, 60_000} {
			if _, bodies := s.callbacksOf(ids[i]); len(bodies[0].Response.Body) != want || bodies[0].Response.Truncated != (want == maxSmall) {
				t.Errorf("response %d has %d bytes, want %d", i, len(bodies[0].Response.Body), want)
			}
		}
		if held := metric(t, s.e, "harepost_attempt_payload_bytes"); held != 0 {
			t.Errorf("%v bytes are still held", held)
		}
	})
}

func TestCallbacksAreEncryptedAndRepeatALargeSource(t *testing.T) {
	keys := newKeyring(t, newKeyLine(t, "k1"))
	simulateCallbacks(t, func(o *Options) { o.Keyring, o.LogSegmentBytes = keys, 4<<20 }, func(t *testing.T, s *callbackShop) {
		var id DeliveryID
		for range 5 { // more than may be built together
			id = s.post("/200", func(s *Send) { s.Body, s.QStash.Enabled = []byte(largePayload), true })
		}
		callbacks, _ := s.callbacksOf(id)
		var body struct{ SourceBody []byte }
		if s.check(json.Unmarshal(callbacks[0].Body, &body)); string(body.SourceBody) != largePayload || !callbacks[0].QStash.Enabled {
			t.Errorf("the callback repeats %d bytes", len(body.SourceBody))
		}
		plain, err := s.e.Delivery(t.Context(), s.a, id, ReadOptions{})
		if d := s.get(id); err != nil || plain.Callback.Headers != nil || d.FailureCallback.Headers[0].Value != "token-mark" || callbacks[0].Headers[0].Value != "token-mark" {
			t.Errorf("%+v, and with the payload %+v: %v", plain.Callback, d.FailureCallback, err)
		}
		logged(t, s.e, func(index uint64, _ command.Kind, cmd []byte) {
			if bytes.Contains(cmd, []byte("-mark")) {
				t.Errorf("entry %d has a header or a response in clear text", index)
			}
		})
	})
}

// A job and its callbacks fail in one outage. The callbacks' receiver accepts their second attempt.
func TestReplayCancelsTheCallbacksOfTheFailureThatItUndoes(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, s *callbackShop) {
		post := func(path string, change func(*Send)) DeliveryID {
			id := s.post(path, func(send *Send) {
				send.Policy.MaxAttempts = 1
				send.Callback, send.FailureCallback = s.callback("/404,200"), s.callback("/404,200")
				change(send)
			})
			s.after(time.Minute)
			return id
		}
		callbackIDs := func(id DeliveryID) (ids []DeliveryID) {
			callbacks, _ := s.callbacksOf(id)
			for _, c := range callbacks {
				ids = append(ids, c.ID)
			}
			return ids
		}
		// replay replays the deliveries in turn, and returns their statuses.
		replay := func(ids ...DeliveryID) (statuses string) {
			for _, id := range ids {
				succeeds(t)(s.e.Replay(t.Context(), s.a, id))
				s.after(time.Minute)
				d := s.get(id)
				if last := d.Attempts[len(d.Attempts)-1]; d.Status == StatusCanceled && !strings.Contains(last.Error, "was replayed") {
					t.Errorf("a callback is canceled with %q", last.Error)
				}
				statuses += d.Status.String() + " "
			}
			return strings.TrimSpace(statuses)
		}
		want := func(what, got, want string) {
			t.Helper()
			if got != want {
				t.Errorf("%s: %q, want %q", what, got, want)
			}
		}
		unchanged := func(*Send) {}

		cured := post("/500,200", unchanged)
		want("a job that succeeds", replay(cured), "delivered")
		want("its callbacks: ended, failed, and the replay's", replay(callbackIDs(cured)...), "canceled canceled delivered")

		broken := post("/500", unchanged)
		want("a job that fails again", replay(broken), "dead_letter")
		want("its callbacks", replay(callbackIDs(broken)...), "canceled canceled delivered delivered")

		want("the callbacks of a job that is not replayed", replay(callbackIDs(post("/500", unchanged))...), "delivered delivered")

		each := post("/500,500,200", func(send *Send) { send.Policy.MaxAttempts, send.Callback.EachAttempt = 2, true })
		replay(each)
		want("the callbacks of each attempt", replay(callbackIDs(each)...), "delivered canceled canceled delivered")

		twice := post("/200", unchanged)
		replay(twice)
		want("the callbacks of successes", replay(callbackIDs(twice)...), "delivered delivered")

		gone := post("/500", unchanged)
		orphans := callbackIDs(gone)
		replay(gone)
		purged, err := s.e.Jobs().Control(t.Context(), s.a, JobPurge, []DeliveryID{gone})
		s.check(err)
		must.Equal(t, "purged jobs", len(purged), 1)
		want("the callbacks of a purged job", replay(orphans...), "delivered delivered")

		qstash := post("/500,200", func(send *Send) { send.QStash.Enabled, send.Callback = true, nil })
		replay(qstash)
		want("QStash's failure callback", replay(callbackIDs(qstash)...), "delivered")
		s.verify()
	})
}
