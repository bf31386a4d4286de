package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/client/webhook"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// Event types, as receivers see them.
const (
	eventBreakerOpened      = "destination.breaker_opened"
	eventBreakerClosed      = "destination.breaker_closed"
	eventFailing            = "destination.failing"
	eventRecovered          = "destination.recovered"
	eventLag                = "deliveries.lagging"
	eventDeadLetters        = "dead_letters.many"
	eventDeadLettersCleared = "dead_letters.cleared"
)

// A mailbox is a receiver of events, which verifies their signatures.
type mailbox struct {
	t      *testing.T
	target Target

	mu     sync.Mutex
	secret string
	status int
	got    []map[string]any
}

func newMailbox(t *testing.T) *mailbox {
	m := &mailbox{t: t, secret: operatorSecret, status: http.StatusOK}
	m.target = receiver(t, m.serve)
	return m
}

func (m *mailbox) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		m.t.Error(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := webhook.Verify(r.Header, body, []string{m.secret}, time.Hour, time.Now()); err != nil {
		m.t.Errorf("an event is not signed with its secret: %v", err)
	}
	var ev map[string]any
	if err := json.Unmarshal(body, &ev); err != nil {
		m.t.Errorf("event %q: %v", body, err)
	}
	if m.status == http.StatusOK {
		m.got = append(m.got, ev)
	}
	w.WriteHeader(m.status)
}

func (m *mailbox) respond(status int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.status = status
}

// of returns the received events of a type.
func (m *mailbox) of(kind string) (events []map[string]any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ev := range m.got {
		if ev["type"] == kind {
			events = append(events, ev)
		}
	}
	return events
}

// watched is an engine whose events go to a mailbox, on a clock that is stepped.
type watched struct {
	*Engine
	t     *testing.T
	clock wallClock
	box   *mailbox
	log   lockedBuffer
}

// lockedBuffer is a log that may be read while it is written.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), text)
}

const operatorSecret = "whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="

func watch(t *testing.T, box *mailbox, options func(*Options)) *watched {
	w := &watched{t: t, box: box}
	o := testOptions(t, vfs.NewMem())
	o.Now, o.BreakerFailures = w.clock.now, 3
	o.DevLoopback = false // no domain is verified for the mailbox
	o.Logger = slog.New(slog.NewJSONHandler(&w.log, nil))
	o.Events.Target, o.Events.Secret = &w.box.target, operatorSecret
	if options != nil {
		options(&o)
	}
	w.Engine = openEngine(t, o)
	return w
}

// poll checks for events without waiting for the next tick.
func (w *watched) poll() { w.events.Poll(context.Background(), w.clock.now()) }

// sendLagEvents sends n events without a cause.
func (w *watched) sendLagEvents(n int) {
	for range n {
		if err := w.sendEvent(context.Background(), []byte(`{"type":"`+eventLag+`"}`), "", eventLag); err != nil {
			w.t.Fatal(err)
		}
	}
}

// arrives waits for n events of a type, and returns the last.
func (w *watched) arrives(kind string, n int) map[string]any {
	w.t.Helper()
	awaitCondition(w.t, fmt.Sprintf("%d events %s", n, kind), func() bool {
		w.poll()
		return len(w.box.of(kind)) >= n
	})
	got := w.box.of(kind)
	if len(got) > n {
		w.t.Errorf("%d events %s, want %d: %v", len(got), kind, n, got)
	}
	return got[n-1]
}

// failing makes an account with deliveries to a target that fails.
func (w *watched) failing(target Target, n int) AccountID {
	t := w.t
	a := newAccount(t, w.Engine)
	verifyByHand(t, w.Engine, a, "your-app.com")
	for i := range n {
		s := sendTo(target, fmt.Sprint(i))
		s.Policy.MaxAttempts, s.Policy.MaxDelay = 1000, 10*time.Millisecond
		if _, err := w.Send(context.Background(), a, s); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

// An open breaker, a lasting failure and a recovery are each reported once. The events are signed
// and identify the destination.
func TestEventsReportFailingDestination(t *testing.T) {
	t.Parallel()
	var m statusReceiver
	m.status.Store(500)
	box, target := newMailbox(t), receiver(t, m.serve)
	simulate(t, func(t *testing.T) {
		w := watch(t, box, func(o *Options) {
			o.DevLoopback = true
			o.Events.FailingAfter = []time.Duration{time.Hour, 3 * time.Hour}
		})
		a := w.failing(target, 5)
		synctest.Sleep(time.Minute) // of grace
		ev := w.arrives(eventBreakerOpened, 1)
		if ev["account_id"] != a.String() || ev["failing_since"] == nil || ev["failures_last_minute"] == float64(0) {
			t.Errorf("event %v", ev)
		}
		for n, ahead := range []time.Duration{61 * time.Minute, 181 * time.Minute} {
			w.clock.set(ahead)
			ev := w.arrives(eventFailing, n+1)
			if s, ok := ev["failing_seconds"].(float64); !ok || s < ahead.Seconds()-60 || s > ahead.Seconds()+120 || ev["account_id"] != a.String() || ev["destination"] != fmt.Sprintf("http://%s:%d", target.Host, target.Port) {
				t.Errorf("after %s: event %v", ahead, ev)
			}
		}
		m.status.Store(200)
		w.clock.set(4 * time.Hour)
		w.arrives(eventBreakerClosed, 1)
		if ev := w.arrives(eventRecovered, 1); ev["account_id"] != a.String() || ev["successes_last_minute"] == float64(0) || ev["state"] != "cleared" {
			t.Errorf("event %v", ev)
		}
		if n := len(w.box.of(eventBreakerOpened)); n != 1 {
			t.Errorf("the open breaker was reported %d times, want 1", n)
		}
		page, err := w.Deliveries().List(OperatorAccount, Filter{Label: eventFailing}, DeliveryID{}, 10)
		if err != nil || len(page.Deliveries) != 2 {
			t.Errorf("%d deliveries of the operator's account have the label, want 2: %v", len(page.Deliveries), err)
		}
	})
}

// Crossing the dead letter threshold is reported once in each direction. The operator's own dead
// letters do not count.
func TestEventsReportDeadLetters(t *testing.T) {
	t.Parallel()
	var m statusReceiver
	m.status.Store(404)
	box, target := newMailbox(t), receiver(t, m.serve)
	simulate(t, func(t *testing.T) {
		w := watch(t, box, func(o *Options) { o.DevLoopback, o.BreakerFailures, o.Events.DeadLetters = true, -1, 4 })
		a := newAccount(t, w.Engine)
		w.box.respond(404)
		w.sendLagEvents(5)
		awaitCondition(t, "the operator's own are rejected", func() bool {
			w.poll()
			n, err := w.Jobs().CountMatching(context.Background(), OperatorAccount, JobPurge, Filter{})
			return err == nil && n == 5
		})
		w.box.respond(200)
		makeDeadLetters(t, w.Engine, a, target, 4)
		w.poll()
		if n := w.log.count(eventDeadLetters); n != 0 {
			t.Errorf("4 dead letters were reported with a threshold of 4")
		}
		makeDeadLetters(t, w.Engine, a, target, 2)
		if ev := w.arrives(eventDeadLetters, 1); ev["dead_letters_last_hour"] != float64(6) || ev["threshold"] != float64(4) {
			t.Errorf("event %v", ev)
		}
		w.clock.set(61 * time.Minute)
		if ev := w.arrives(eventDeadLettersCleared, 1); ev["dead_letters_last_hour"] != float64(0) {
			t.Errorf("event %v", ev)
		}
		w.arrives(eventDeadLetters, 1)
	})
}

// Failures to deliver events are logged and cause no further events. The events are retried like
// any delivery.
func TestEventsAboutEventsAreOnlyLogged(t *testing.T) {
	t.Parallel()
	box := newMailbox(t)
	simulate(t, func(t *testing.T) {
		w := watch(t, box, func(o *Options) { o.BreakerFailures = 1 })
		w.box.respond(500)
		w.sendLagEvents(3)
		synctest.Sleep(time.Minute) // of grace
		awaitCondition(t, "the breaker of the events' lane", func() bool {
			w.poll()
			return w.log.count(eventBreakerOpened) > 0
		})
		w.box.respond(200)
		w.clock.set(time.Hour)
		w.arrives(eventLag, 3)
		if n := len(w.box.of(eventBreakerOpened)) + len(w.box.of(eventFailing)); n != 0 {
			t.Errorf("%d events about events were sent", n)
		}
	})
}

// The operator's account is created only if events have a target. It keeps its secret unless a new
// one is configured.
func TestOperatorAccount(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	target := targetOf(t, "http://127.0.0.1:9/events")
	open := func(e EventOptions) (secret string) {
		t.Helper()
		o.Events = e
		engine, err := Open("data", o)
		if err != nil {
			t.Fatal(err)
		}
		defer closeEngine(t, engine)
		accounts, _ := engine.Accounts().List(0, 10)
		if len(accounts) == 0 {
			return ""
		}
		if a := accounts[0]; len(accounts) > 1 || a.ID != OperatorAccount || a.Name != "operator" {
			t.Errorf("accounts %+v", accounts)
		}
		if keys := engine.Accounts().Keys(OperatorAccount); len(keys) != 0 {
			t.Errorf("the operator's account has unexpected keys: %v", keys)
		}
		secret, err = engine.Accounts().SigningSecret(OperatorAccount)
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}
	if secret := open(EventOptions{}); secret != "" {
		t.Error("the operator's account exists without an events target")
	}
	made := open(EventOptions{Target: &target})
	if CheckSigningSecret(made) != nil {
		t.Errorf("secret %q", made)
	}
	if kept := open(EventOptions{Target: &target}); kept != made {
		t.Error("another secret after a restart")
	}
	if given := open(EventOptions{Target: &target, Secret: operatorSecret}); given != operatorSecret {
		t.Errorf("secret %q, want the one that was given", given)
	}
	if kept := open(EventOptions{}); kept != operatorSecret {
		t.Errorf("secret %q without the flag", kept)
	}
}

// The first start with a target for events looks for events while it creates the operator's account.
func TestEventWaitsForTheOperatorsAccount(t *testing.T) {
	t.Parallel()
	box := newMailbox(t)
	simulate(t, func(t *testing.T) {
		fs := vfs.NewMem()
		before := openEngine(t, testOptions(t, fs))
		newAccount(t, before)
		closeEngine(t, before)
		slowSyncs := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && !strings.Contains(op.Path, "state") {
				harnesstest.InjectDelay(3 * time.Second)
			}
			return nil
		})
		w := watch(t, box, func(o *Options) {
			o.FS = errorfs.Wrap(fs, slowSyncs)
			o.Now = func() time.Time { return time.Now().Add(-time.Hour).Round(0) } // so clock.leapt is due at the start
		})
		awaitCondition(t, "the event", func() bool { return len(box.of("clock.leapt")) > 0 || w.log.count("cannot be sent") > 0 })
		if w.log.count("cannot be sent") > 0 {
			t.Error("the event was dropped")
		}
	})
}

func TestOperatorKeysEndWithAdminToken(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.Events.Target = new(receiver(t, func(http.ResponseWriter, *http.Request) {}))
	e := openEngine(t, o)
	key, text, err := e.Accounts().CreateKey(t.Context(), OperatorAccount, KeyOptions{})
	if err != nil {
		t.Fatal(err)
	}
	reopen := func(what string, token *string, want error) {
		t.Helper()
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		o.AdminToken = token
		e = openEngine(t, o)
		if _, err := e.Authenticate([]byte(text)); !errors.Is(err, want) {
			t.Errorf("%s: the key gives %v, want %v", what, err, want)
		}
	}
	reopen("data without a fingerprint", new("first"), nil)
	if keys := e.Accounts().Keys(OperatorAccount); len(keys) != 1 {
		t.Errorf("keys %+v, want only the API key", keys)
	}
	for _, k := range e.state().Directory().Keys(OperatorAccount) {
		if k.ID != key.ID && e.Accounts().RevokeKey(t.Context(), OperatorAccount, k.ID) == nil {
			t.Error("the fingerprint can be revoked")
		}
	}
	reopen("a tool that does not know the token", nil, nil)
	o.Events.Target = nil
	reopen("token and events removed", new(""), ErrUnauthorized)
	reopen("the first token again", new("first"), ErrUnauthorized)
}

func TestEventsToACorrectedURLDoNotWaitForTheOldOne(t *testing.T) {
	withClinic(t, func(o *Options) { o.Events.Target = new(targetOf(t, clinicHost+"/wrong")) }, func(c *clinic) {
		c.reply("/wrong", replyUnavailable)
		report := func() Status {
			synctest.Sleep(time.Minute) // the operator's account is created
			policy := Policy{MaxAttempts: 20, BaseDelay: time.Hour, MaxDelay: time.Hour, Timeout: time.Second}
			r, err := c.e.acceptEvent(c.t.Context(), []byte("{}"), policy, "one_subject", nil)
			c.check(err)
			synctest.Sleep(time.Second)
			d, err := c.e.Delivery(c.t.Context(), OperatorAccount, r.ID, ReadOptions{})
			c.check(err)
			return d.Status
		}
		must.Equal(c.t, "the event to the wrong URL", report(), StatusRetrying)
		c.opts.Events.Target = new(targetOf(c.t, clinicHost+"/right"))
		c.restart()
		must.Equal(c.t, "the next event", report(), StatusDelivered)
	})
}
