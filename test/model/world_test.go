package model

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/harepost/harepost/engine"
)

const (
	app = "/api/v1/app/shop"

	// operationalHost gets the operational webhooks and the callbacks. It always responds with 200.
	operationalHost = "company.example.com"
)

// The event types. A picky host fails the last.
var eventTypes = []string{"order.paid", "order.shipped", "order.broken"}

// A world is a server with its users and receivers, and the ledger of what they have seen. Only the
// test's goroutine uses it.
type world struct {
	t       rapid.TB
	script  script
	journal []string
	names   []string       // pairs of an id and its name in failures
	checked map[string]int // how often each verdict and each required kind was compared, in all runs

	fs        *vfs.MemFS
	server    *server // nil while it is stopped
	key       string
	accountID string

	adjust       func(*engine.Options) // see startServer
	onRequest    func(*request)        // plays the receivers
	causedErrors []string              // the starts of the logged errors that the script has caused

	start    time.Time
	leap     atomic.Int64 // how far the system clock is ahead, as a time.Duration
	skipped  atomic.Int64 // see oldWorld.age
	leaptAt  time.Time    // true time of the last leap
	misdated bool         // the clock has been ahead, so some data has a date in the future
	aged     bool         // it has been so far off that dead letters may seem too old for a condition
	inFlight []*request

	hosts     []*host
	endpoints []*endpoint
	messages  []*message
	entries   []*entry
	queue     namedQueue
	byID      map[string]*entry

	orderingKey order

	webhooks        map[webhook]int // operational webhooks that have arrived
	pendingWebhooks int             // at the last check
}

// A webhook identifies the subject of an operational webhook.
type webhook struct{ eventType, endpointID, messageID string }

// open starts a server with an account and an application.
func (w *world) open() {
	// Many keys begin with the day, so runs cross midnight.
	time.Sleep(time.Until(time.Date(2030, time.March, 1, 23, 57, 0, 0, time.UTC)))
	w.fs, w.start, w.byID, w.webhooks = vfs.NewCrashableMem(), time.Now(), map[string]*entry{}, map[webhook]int{}
	for _, name := range []string{"a", "b", "c"} {
		w.hosts = append(w.hosts, &host{name: name + ".example.com", behavior: http.StatusOK})
	}
	w.onRequest = w.receive
	w.startServer()
	account := decode[created](w, w.call("POST", "/v1/accounts", object{"name": "company"}, 201))
	w.key, w.accountID = account.Key, account.AccountID
	for _, name := range eventTypes {
		w.call("POST", "/api/v1/event-type", object{"name": name, "description": name}, 201)
	}
	w.call("POST", "/api/v1/app", object{"name": "shop", "uid": "shop"}, 201)
	w.call("POST", "/api/v1/operational-webhook/endpoint", object{"url": "https://" + operationalHost + "/hook"}, 201)
}

func (w *world) startServer() {
	s, err := startServer(w.script.Config, w.fs, w.systemTime, w.adjust)
	w.must(err)
	w.server = s
	for _, e := range w.endpoints {
		e.streak = period{}
	}
}

// close leaves no goroutine behind after a failure.
func (w *world) close() {
	if w.server != nil {
		_ = w.server.kill() // the run has already failed
	}
}

func (w *world) logf(format string, args ...any) {
	w.journal = append(w.journal, fmt.Sprintf("%9.3f  ", time.Since(w.start).Seconds())+fmt.Sprintf(format, args...))
}

// failf ends the run. Ids become names, because rapid shrinks only a failure whose text repeats.
func (w *world) failf(format string, args ...any) {
	text := strings.NewReplacer(w.names...).Replace(fmt.Sprintf(format, args...))
	w.logf("FAILED: %s", text)
	w.t.Fatal(text)
}

func (w *world) must(err error) {
	if err != nil {
		w.failf("%v", err)
	}
}

func (w *world) add(d *entry) {
	w.entries, w.byID[d.id], w.names = append(w.entries, d), d, append(w.names, d.id, d.name)
}

// pass lets time pass, in which the receivers respond.
func (w *world) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); w.respond(time.Now()) {
		wake := end
		for _, r := range w.inFlight {
			if r.respondAt.Before(wake) {
				wake = r.respondAt
			}
		}
		select {
		case r := <-w.server.network.requests:
			w.receiveAll(r)
		case <-time.After(time.Until(wake)):
			w.receiveAll()
		}
	}
}

// settle returns when the server can do nothing more without time passing, and the ledger has all
// its attempts. The views then stand still.
func (w *world) settle() {
	for busy := true; busy; {
		// The records of attempts wait a few milliseconds for another write.
		synctest.Wait()
		w.call("PATCH", app, object{"metadata": object{"step": fmt.Sprint(len(w.journal), time.Now().UnixNano())}}, 200)
		synctest.Wait()
		busy = w.receiveWaiting() || w.noteEndings() || w.noteDisabled()
	}
}

// receiveWaiting handles the requests that have started, and reports whether there were any.
func (w *world) receiveWaiting() (found bool) {
	found = w.receiveAll()
	w.respond(time.Now())
	return found
}

// receiveAll receives the given requests and all that start at the same time, and reports whether
// there were any. It sorts them, because their goroutines run in any order.
func (w *world) receiveAll(started ...*request) (found bool) {
	for {
		synctest.Wait()
		select {
		case r := <-w.server.network.requests:
			started = append(started, r)
			continue
		default:
		}
		if len(started) == 0 {
			return found
		}
		slices.SortFunc(started, func(a, b *request) int { return cmp.Compare(a.deliveryID, b.deliveryID) })
		for _, r := range started {
			w.onRequest(r)
			synctest.Wait()
		}
		started, found = nil, true
	}
}

// receive checks that the ledger allows a request, and chooses its response.
func (w *world) receive(r *request) {
	if r.host == operationalHost && r.messageID == "" {
		w.receiveCallback(r)
		return
	}
	if r.host == operationalHost {
		w.receiveWebhook(r)
		return
	}
	d := w.byID[r.deliveryID]
	if d == nil {
		w.failf("a request for a delivery that should not exist: %s to %s", r.body, r.host)
	}
	h := d.destination()
	w.logf("  %s: attempt %d reaches %s", d.name, r.number, r.host)
	switch end, ends := d.ending(time.Now().Add(-time.Millisecond)); {
	case !d.pending():
		w.failf("%s is sent although it is %s", d.name, d.final)
	case d.inFlight != nil:
		w.failf("%s has two attempts in flight", d.name)
	case ends:
		w.failf("%s is sent instead of ending with %q", d.name, end.cause)
	case d.message != nil && d.endpoint.paused:
		w.failf("%s is sent although its endpoint is paused", d.name)
	case d.blocker() != nil:
		w.failf("%s is sent although %s blocks its order", d.name, d.blocker().name)
	case r.host != h.name || r.body != d.body || d.message != nil && r.messageID != d.message.id:
		w.failf("%s: %s got %s with the id %q, want %s at %s", d.name, r.host, r.body, r.messageID, d.body, h.name)
	case r.number != len(d.attempts)+1:
		w.failf("%s: attempt %d follows %d attempts", d.name, r.number, len(d.attempts))
	case d.resends == 0 && time.Now().Before(d.due):
		w.failf("%s is sent before its next_attempt_at", d.name)
	}
	if d.turn != nil {
		w.checkTurn(d)
	}
	r.to = h
	r.entry, r.lastChance, r.behavior, r.respondAt = d, d.isLastChance(), h.behavior, time.Now().Add(h.latency)
	if r.behavior == picky {
		if r.behavior = http.StatusOK; d.message != nil && d.message.eventType == eventTypes[2] {
			r.behavior = http.StatusInternalServerError
		}
	}
	r.result = attempt{url: h.url(), status: max(r.behavior, 0), cause: "http_status", manual: d.resends > 0}
	switch {
	case r.behavior == refuses:
		r.result.cause, r.respondAt = "connection_refused", time.Now()
	case r.behavior == hangs:
		r.result.cause, r.respondAt = "timeout", time.Now().Add(r.timeout)
	case r.behavior == http.StatusOK:
		r.result.cause, r.result.final = "", delivered
	case r.behavior == http.StatusUnauthorized && d.message == nil:
		r.result.final = rejected
	}
	d.inFlight, w.inFlight = r, append(w.inFlight, r)
}

// respond responds to the requests whose response is due by a time.
func (w *world) respond(by time.Time) {
	w.inFlight = slices.DeleteFunc(w.inFlight, func(r *request) bool {
		if r.respondAt.After(by) {
			return false
		}
		d := r.entry
		w.noteHealth(r)
		if r.lastChance && !r.result.succeeded() && !d.isShortPause(r.result) {
			d.exhausted++
		}
		d.inFlight = nil
		d.record(r.result)
		w.logf("  %s: %d %s, so it is %s", d.name, r.result.status, r.result.cause, d.status())
		r.response <- r.behavior
		synctest.Wait() // so that the attempts draw their jitter in this order
		return true
	})
}

// respondNow ends the attempts in flight early.
func (w *world) respondNow() { w.respond(time.Now().Add(time.Hour)) }

func (w *world) noteHealth(r *request) {
	d := r.entry
	d.everSucceeded, d.everFailed = d.everSucceeded || r.result.succeeded(), d.everFailed || !r.result.succeeded()
	e, now, h := d.endpoint, time.Now(), &r.to.health
	if e != nil {
		h = &e.health
	}
	h.note(r.result, d.pending() && !r.result.outdated && r.to == d.destination())
	switch {
	case e == nil:
	case r.result.succeeded():
		e.failingSince, e.streak = time.Time{}, period{}
	default:
		e.failingSince = cmp.Or(e.failingSince, now)
		if d.pending() { // the statistics count no attempt of a canceled delivery
			e.streak = period{cmp.Or(e.streak.first, now), now}
		}
		e.firstFailure = cmp.Or(e.firstFailure, now)
		e.overdue = e.overdue || now.Sub(e.failingSince) >= disableAfter
	}
}

func (w *world) receiveWebhook(r *request) {
	got := decode[struct {
		Type string `json:"type"`
		Data struct {
			EndpointID string `json:"endpointId"`
			MessageID  string `json:"msgId"`
		} `json:"data"`
	}](w, []byte(r.body))
	hook := webhook{got.Type, got.Data.EndpointID, got.Data.MessageID}
	w.logf("  webhook %s", strings.NewReplacer(w.names...).Replace(fmt.Sprint(hook)))
	w.webhooks[hook]++
	for _, e := range w.endpoints {
		if e.id == hook.endpointID && hook.messageID != "" {
			e.reportedAt = time.Now()
		}
	}
	r.response <- http.StatusOK
}

// noteEndings adds the attempts without a request to the ledger, if it finds their reason true. It
// reports whether there were any.
func (w *world) noteEndings() (found bool) {
	for _, d := range w.entries {
		if !d.pending() || d.inFlight != nil {
			continue
		}
		at := w.expiryHorizon(d)
		if _, ends := d.ending(at); !ends {
			continue
		}
		for shown := get[deliveryView](w, d.path()).Attempts; len(d.attempts) < len(shown) && d.pending(); found = true {
			end, ends := d.ending(at)
			if !ends || !strings.Contains(shown[len(d.attempts)].Error, end.cause) {
				break
			}
			if d.message != nil && !end.manual && !d.arrived && end.final != canceled {
				d.exhausted++
			}
			d.record(end)
			w.logf("  %s: %s, so it is %s", d.name, end.cause, d.status())
		}
	}
	return found
}

// expiryHorizon returns the time that may be compared with a delivery's expiry. That is the time of
// the planned retry after an attempt that was not manual, and otherwise now.
func (w *world) expiryHorizon(d *entry) time.Time {
	if n := len(d.attempts); n > 0 && !d.expiresAt.IsZero() && !d.attempts[n-1].manual {
		if shown := get[deliveryView](w, d.path()).Attempts; len(shown) > n && shown[n-1].Next.After(time.Now()) {
			return shown[n-1].Next
		}
	}
	return time.Now()
}

// noteDisabled adds the endpoints that the server has disabled to the ledger, if they have failed
// for long enough. It reports whether there were any.
func (w *world) noteDisabled() (found bool) {
	for _, e := range w.endpoints {
		e.overdue = e.overdue || e.blocker() != nil && time.Since(e.firstFailure) >= disableAfter
		if e.overdue && !e.deleted && !e.disabled && get[endpointView](w, e.path()).Disabled {
			w.logf("  %s is disabled for failing", e.name)
			e.disabled, e.disabledByServer, found = true, true, true
			e.webhooks["endpoint.disabled"]++
		}
		e.overdue = false
	}
	return found
}

func (e *endpoint) path() string { return app + "/endpoint/" + e.id }
func (m *message) path() string  { return app + "/msg/" + m.id }
func (d *entry) path() string    { return "/v1/deliveries/" + d.id }
