package model

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/fanout"
)

// An action is one kind of step. It does nothing if it finds no subject.
type action[W any] struct {
	weight int
	do     func(W, *rand.Rand)
}

var actions = []action[*world]{
	{4, (*world).send},
	{4, (*world).enqueue},
	{3, (*world).sendInOrder},
	{2, (*world).skipBlocker},
	{3, (*world).changeQueue},
	{3, (*world).runSchedule},
	{12, (*world).createMessage},
	{10, (*world).changeHost},
	{14, (*world).wait},
	{1, (*world).createEndpoint},
	{8, (*world).changeEndpoint},
	{3, (*world).pauseEndpoint},
	{1, (*world).deleteEndpoint},
	{10, (*world).resend},
	{6, (*world).startTask},
	{6, (*world).replay},
	{3, (*world).replayAll},
	{6, (*world).moveDelivery},
	{5, (*world).retarget},
	{2, (*world).moveReceiver},
	{7, (*world).cancel},
	{1, (*world).cancelAll},
	{2, (*world).expunge},
	{5, (*world).raceRecord},
	{5, (*world).changeClock},
	{2, (*world).restart},
	{3, (*world).cutPower},
}

// act runs one of the actions.
func act[W any](w W, actions []action[W], rng *rand.Rand) {
	var total int
	for _, a := range actions {
		total += a.weight
	}
	n := rng.IntN(total)
	for _, a := range actions {
		if n -= a.weight; n < 0 {
			a.do(w, rng)
			return
		}
	}
}

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// pick returns one of the items that match, or nil.
func pick[T any](rng *rand.Rand, items []*T, matches func(*T) bool) *T {
	items = slices.DeleteFunc(slices.Clone(items), func(item *T) bool { return !matches(item) })
	if len(items) == 0 {
		return nil
	}
	return oneOf(rng, items...)
}

func (w *world) pickEndpoint(rng *rand.Rand) *endpoint {
	return pick(rng, w.endpoints, func(e *endpoint) bool { return !e.deleted })
}

// pickEntry prefers deliveries in flight, and then those that suit the action.
func (w *world) pickEntry(rng *rand.Rand, suits func(*entry) bool) *entry {
	if d := pick(rng, w.entries, func(d *entry) bool { return d.inFlight != nil }); d != nil && rng.IntN(2) == 0 {
		return d
	}
	anyEntry := rng.IntN(8) == 0
	return pick(rng, w.entries, func(d *entry) bool { return anyEntry || suits(d) })
}

// created is the response to a request that creates something.
type created struct {
	ID        string `json:"id"`
	QueueID   string `json:"queue_id"`
	JobID     string `json:"job_id"`
	AccountID string `json:"account_id"`
	Key       string `json:"api_key"`
	Token     string `json:"token"`
	URL       string `json:"url"`
}

func (w *world) send(rng *rand.Rand) { w.sendWith(rng, nil, nil) }

// sendWith makes a send, which joins the queue if t is set, or the ordering key if o is.
func (w *world) sendWith(rng *rand.Rand, t *turn, o *order) {
	d := &entry{name: fmt.Sprint("send", len(w.entries)), host: oneOf(rng, w.hosts...), planned: true, budget: 1 + rng.IntN(4)}
	d.body, d.date = d.name, w.server.engine.Now()
	body := object{
		"target": d.host.url(), "body": d.body, "delay_ms": oneOf(rng, 0, 0, 20_000),
		"delivery": object{"max_attempts": d.budget, "base_delay_ms": 10_000, "max_delay_ms": 60_000},
	}
	if d.turn = t; t != nil {
		body["queue"] = "jobs" // and no expiry, of which the ledger learns only after the next turn has come
	} else if d.order = o; o != nil {
		body["ordering_key"] = "customer"
	} else if rng.IntN(4) == 0 && w.leap.Load() == 0 {
		d.expiresAt = time.Now().Add(45 * time.Second).Truncate(time.Second)
		body["expires_at"] = d.expiresAt
	}
	d.callbacks.addTo(body, rng)
	w.logf("send %v", body)
	d.id = decode[created](w, w.call("POST", "/v1/send", body, 202)).QueueID
	w.add(d)
}

func (w *world) createMessage(rng *rand.Rand) {
	for range oneOf(rng, 1, 1, 1, 3) {
		m := &message{name: fmt.Sprint("m", len(w.messages)), eventType: oneOf(rng, eventTypes...), date: w.server.engine.Now()}
		body := object{"eventType": m.eventType, "eventId": m.name, "payload": object{"name": m.name}}
		if rng.IntN(6) == 0 && w.leap.Load() == 0 {
			m.deliverAt = time.Now().Add(40 * time.Second)
			body["deliverAt"] = m.deliverAt
		}
		w.logf("create message %v", body)
		m.id = decode[created](w, w.call("POST", app+"/msg", body, 202)).ID
		w.messages, w.names = append(w.messages, m), append(w.names, m.id, m.name)
		for _, e := range w.endpoints {
			if !e.deleted && !e.disabled && e.subscribes(m) {
				d := w.entryAt(m, e)
				if d.planned = true; !m.deliverAt.IsZero() {
					d.order = nil
				}
			}
		}
	}
}

// find returns the delivery of a message at an endpoint, or nil.
func (w *world) find(m *message, e *endpoint) *entry { return w.byID[deliveryID(m, e)] }

func deliveryID(m *message, e *endpoint) string {
	messageID, _ := fanout.MessagePrefix.Parse(m.id)
	endpointID, _ := fanout.EndpointPrefix.Parse(e.id)
	short, _ := messageID.Short()
	return short.ForEndpoint(endpointID).String()
}

// entryAt is find, but adds the delivery if it is missing.
func (w *world) entryAt(m *message, e *endpoint) *entry {
	d := w.find(m, e)
	if d == nil {
		d = &entry{
			name: m.name + "@" + e.name, id: deliveryID(m, e), body: fmt.Sprintf(`{"name":%q}`, m.name),
			message: m, endpoint: e, order: e.order, date: m.date, budget: len(retrySchedule) + 1,
		}
		w.add(d)
	}
	return d
}

func (w *world) changeHost(rng *rand.Rand) {
	h := oneOf(rng, w.hosts...)
	h.behavior = oneOf(rng, 200, 200, 200, 500, 500, 401, 429, 503, refuses, hangs, picky)
	h.latency = oneOf(rng, 0, 8*time.Second)
	w.logf("%s now responds with %d after %v", h.name, h.behavior, h.latency)
}

func (w *world) wait(rng *rand.Rand) {
	d := oneOf(rng, 100*time.Millisecond, time.Second, 6*time.Second, 9*time.Second, 15*time.Second, time.Minute, 3*time.Minute, 11*time.Minute)
	w.logf("wait %v", d)
	w.pass(d)
}

func (w *world) createEndpoint(rng *rand.Rand) {
	e := &endpoint{name: fmt.Sprint("ep", len(w.endpoints)), host: oneOf(rng, w.hosts...), webhooks: map[string]int{"endpoint.created": 1}}
	w.logf("create %s at %s", e.name, e.host.name)
	e.id = decode[created](w, w.call("POST", app+"/endpoint", object{"url": e.host.url()}, 201)).ID
	w.endpoints, w.names = append(w.endpoints, e), append(w.names, e.id, e.name)
	if rng.IntN(3) == 0 {
		w.logf("order %s", e.name)
		w.call("PUT", e.path()+"/order", object{"ordered": true}, 204)
		e.order = new(order)
		e.webhooks["endpoint.updated"]++
	}
}

func (w *world) changeEndpoint(rng *rand.Rand) {
	e := w.pickEndpoint(rng)
	if e == nil {
		return
	}
	switch n := rng.IntN(4); {
	case n == 0 || e.disabled && rng.IntN(2) == 0:
		w.setDisabled(e, !e.disabled)
	case n == 1:
		e.host = pick(rng, w.hosts, func(h *host) bool { return h != e.host })
		e.health.fails = false // the new URL has not been tried
		w.patch(e, object{"url": e.host.url()})
	case n == 2 && e.eventTypes == nil:
		e.eventTypes = []string{oneOf(rng, eventTypes...)}
		w.patch(e, object{"eventTypes": e.eventTypes})
		w.cancelAt(e, func(d *entry) bool { return d.resends == 0 && d.inFlight == nil && !e.subscribes(d.message) })
	case n == 2:
		e.eventTypes = nil
		w.patch(e, object{"eventTypes": nil})
	case e.rate == 0:
		e.rate = 1
		w.patch(e, object{"throttleRate": e.rate})
	default:
		e.rate = 0
		w.patch(e, object{"throttleRate": nil})
	}
}

func (w *world) patch(e *endpoint, change object) {
	w.logf("change %s: %v", e.name, change)
	w.call("PATCH", e.path(), change, 200)
	e.webhooks["endpoint.updated"]++
	e.streak = period{}
}

func (w *world) pauseEndpoint(rng *rand.Rand) {
	if e := w.pickEndpoint(rng); e != nil {
		w.setPaused(e, !e.paused)
	}
}

func (w *world) setPaused(e *endpoint, paused bool) {
	verb := map[bool]string{true: "pause", false: "resume"}[paused]
	w.logf("%s %s", verb, e.name)
	w.call("POST", "/v1/destinations/flow:"+e.id+"/"+verb, nil, 200)
	if e.paused && !paused {
		e.resumedAt = time.Now()
	}
	e.paused = paused
}

func (w *world) deleteEndpoint(rng *rand.Rand) {
	if e := w.pickEndpoint(rng); e != nil {
		w.logf("delete %s", e.name)
		w.call("DELETE", e.path(), nil, 204)
		e.deleted = true
		e.webhooks["endpoint.deleted"]++
		w.cancelAt(e, func(*entry) bool { return true })
	}
}

// cancelAt cancels the pending messages that a change of their endpoint leaves unwanted. The change also
// ends a breaker's wait, so an attempt may have ended some of them first.
func (w *world) cancelAt(e *endpoint, isUnwanted func(*entry) bool) {
	synctest.Wait()
	w.noteEndings()
	for _, d := range w.entries {
		if d.endpoint == e && d.pending() && isUnwanted(d) {
			d.cancel()
		}
	}
}

// maxPendingResends is the documented limit for one message at one endpoint.
const maxPendingResends = 16

func (w *world) resend(rng *rand.Rand) {
	m, e := pick(rng, w.messages, func(*message) bool { return true }), w.pickEndpoint(rng)
	if d := w.pickEntry(rng, (*entry).attempted); d != nil && d.message != nil && rng.IntN(4) > 0 {
		m, e = d.message, d.endpoint
	}
	if m != nil && e != nil {
		w.resendTo(m, e)
	}
}

func (w *world) resendTo(m *message, e *endpoint) {
	w.logf("resend %s@%s", m.name, e.name)
	path := m.path() + "/endpoint/" + e.id + "/resend"
	switch d := w.find(m, e); {
	case d != nil && d.mayLoseAttempt():
	case e.deleted:
		w.call("POST", path, nil, 404)
	case e.disabled, m.expunged, d != nil && d.resends == maxPendingResends:
		w.call("POST", path, nil, 400, 409)
	default:
		w.call("POST", path, nil, 202)
		w.entryAt(m, e).resend()
	}
}

func (w *world) replay(rng *rand.Rand) {
	d := w.pickEntry(rng, func(d *entry) bool { return !d.pending() })
	if d == nil {
		return
	}
	w.logf("replay %s", d.name)
	if d.pending() || d.inFlight != nil || d.message != nil && d.message.expunged {
		w.call("POST", d.path()+"/replay", nil, 409)
		return
	}
	w.call("POST", d.path()+"/replay", nil, 202)
	d.replay()
}

func (w *world) cancel(rng *rand.Rand) {
	if d := w.pickEntry(rng, (*entry).pending); d != nil {
		w.cancelEntry(d)
	}
}

func (w *world) cancelEntry(d *entry) {
	w.logf("cancel %s", d.name)
	if !d.pending() {
		w.call("POST", d.path()+"/cancel", nil, 409)
		return
	}
	w.call("POST", d.path()+"/cancel", nil, 200)
	d.cancel()
}

func (w *world) expunge(rng *rand.Rand) {
	if d := w.pickEntry(rng, func(d *entry) bool { return d.final != delivered }); d != nil && d.message != nil {
		w.expungeMessage(d.message)
	}
}

func (w *world) expungeMessage(m *message) {
	w.logf("expunge %s", m.name)
	w.call("DELETE", m.path()+"/content", nil, 204)
	m.expunged = true
	for _, d := range w.entries {
		if d.message == m && d.pending() {
			d.cancel()
		}
	}
}

// raceRecord changes a delivery whose attempt has ended, but is not recorded yet. It avoids those
// whose next attempt would be due immediately, since that may or may not start before the change.
func (w *world) raceRecord(rng *rand.Rand) {
	r := pick(rng, w.inFlight, func(r *request) bool {
		d := r.entry
		return d.message != nil && d.endpoint.order == nil && !d.endpoint.deleted && (d.resends == 0 || r.result.manual && d.resends == 1 && !d.planned) &&
			time.Since(cmp.Or(d.endpoint.failingSince, time.Now())) < disableAfter
	})
	if r == nil {
		return
	}
	w.logf("the next step follows a response immediately")
	r.respondAt = time.Now()
	w.respond(time.Now())
	synctest.Wait()
	w.receiveWaiting() // its slot is free
	switch d := r.entry; rng.IntN(5) {
	case 0:
		w.expungeMessage(d.message)
	case 1, 2:
		w.cancelEntry(d)
	default:
		w.resendTo(d.message, d.endpoint)
	}
}

// restart stops the server in order. The attempts in flight end meanwhile, and are recorded.
func (w *world) restart(*rand.Rand) {
	w.logf("restart")
	w.stopServer()
	w.startServer()
}

func (w *world) stopServer() {
	s, stopped := w.server, make(chan error)
	w.server = nil
	go func() { stopped <- s.stop() }()
	synctest.Wait()
	w.respondNow()
	w.must(<-stopped)
	w.checkErrors(s)
}

// cutPower keeps the synced data and a random part of the rest. The attempts in flight are lost,
// even one whose response has just arrived. In the queue or an order, that one would be recorded immediately.
func (w *world) cutPower(rng *rand.Rand) {
	kept := oneOf(rng, 0, 50, 100)
	w.logf("power cut that keeps %d%% of the unsynced data", kept)
	if len(w.inFlight) > 0 && w.inFlight[0].result.succeeded() && w.inFlight[0].entry.turn == nil && w.inFlight[0].entry.order == nil {
		w.inFlight[0].entry.everSucceeded = true
		w.inFlight[0].response <- w.inFlight[0].behavior
		synctest.Wait()
	}
	w.fs = w.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: kept, RNG: rng})
	for _, r := range w.inFlight {
		r.entry.inFlight = nil
	}
	for _, h := range w.hosts {
		h.health.forget()
	}
	for _, e := range w.endpoints {
		e.health.fails = false
	}
	s := w.server
	w.checkErrors(s)
	w.server, w.inFlight = nil, nil
	w.must(s.kill())
	w.startServer()
}
