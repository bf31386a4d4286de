package model

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/engine"
)

const (
	eventsHost = "events.example.com" // gets the operator's events
	goodHost   = "good.example.com"   // always responds with 200
	deadHost   = "dead.example.com"   // always responds with 500

	// fullError is logged when the size limit refuses sends.
	fullError = "the data has reached its limit"

	// upkeepTime is long enough for each background task to run.
	upkeepTime = time.Minute + time.Second
)

// limits are the options of a server that grows old. As in engine.Options, 0 selects the default.
type limits struct {
	MessageHours, FinishedHours, DeadHours, PayloadHours, AuditHours, IdempotencyHours int // of retention

	DataKiB                                      int
	LastRetryHours, DisableAfterHours            int
	FailingAfterMinutes, LagSeconds, DeadLetters int // for the operator's events
}

// oldScripts have a few steps with the ledger, which leave all kinds of deliveries behind.
var oldScripts = rapid.Custom(func(t *rapid.T) script {
	draw := func(name string, choices ...int) int { return rapid.SampledFrom(choices).Draw(t, name) }
	s := scripts.Draw(t, "youth")
	s.Steps = s.Steps[:2]
	s.Limits = limits{
		MessageHours:        draw("messages", 1, 3, 12, 8*24), // a week or more is dropped by the day
		FinishedHours:       draw("finished", 1, 5, 48),
		DeadHours:           draw("dead letters", 2, 1, 72),
		PayloadHours:        draw("payloads", 0, 1),
		AuditHours:          draw("audit", 0, 2),
		IdempotencyHours:    draw("idempotency", 0, 1),
		DataKiB:             draw("size", 0, 1024, 0, 2048),
		LastRetryHours:      draw("last retry", 10, 1, 30),
		DisableAfterHours:   draw("disable after", 0, -1, 6),
		FailingAfterMinutes: draw("failing after", 240, 0, 1, 30),
		LagSeconds:          draw("lag", 0, 1, 20),
		DeadLetters:         draw("many dead letters", 0, 1, 5),
	}
	s.OldSteps = rapid.SliceOfN(rapid.Uint64(), 8, 20).Draw(t, "old steps")
	return s
})

func hours(n int) time.Duration { return time.Duration(n) * time.Hour }

// An oldWorld is a world whose server drops data. The ledger cannot predict its views.
type oldWorld struct {
	*world
	limits    limits
	companies []*company
	customers []*customer // including the deleted ones
}

// growOld restarts the server with the script's limits, and plays the old steps.
func (w *world) growOld(rng *rand.Rand) {
	o := &oldWorld{world: w, limits: w.script.Limits}
	w.correctClock(0)
	w.logf("restart with %+v", o.limits)
	w.stopServer()
	w.adjust, w.onRequest = o.setOptions, o.receive
	if o.limits.DataKiB > 0 {
		w.causedErrors = append(w.causedErrors, fullError)
	}
	w.startServer()
	o.populate(rng)
	for _, rng := range w.script.sources(w.script.OldSteps) {
		act(o, oldActions, rng)
		w.pass(10 * time.Millisecond) // the attempts are recorded
		o.readSome(rng)
	}
	o.outliveRetention(rng)
	if o.limits.DataKiB > 0 {
		o.exceedSizeLimit(rng)
	}
	o.readSome(rng)
	w.receiveWaiting()
}

func (o *oldWorld) setOptions(e *engine.Options) {
	l := o.limits
	e.Elapsed = func() time.Duration { return time.Since(o.start) + time.Duration(o.skipped.Load()) }
	e.FanOut.RetainMessages, e.RetainFinished, e.RetainDead = hours(l.MessageHours), hours(l.FinishedHours), hours(l.DeadHours)
	e.RetainPayload, e.RetainAudit, e.IdempotencyWindow = hours(l.PayloadHours), hours(l.AuditHours), hours(l.IdempotencyHours)
	e.MaxDataBytes = int64(l.DataKiB) << 10
	e.FanOut.RetrySchedule, e.FanOut.DisableAfter = []time.Duration{time.Second, hours(l.LastRetryHours)}, hours(l.DisableAfterHours)

	target, err := api.OperatorTarget("https://"+eventsHost, false)
	o.must(err)
	e.Events = engine.EventOptions{Target: &target, Lag: time.Duration(l.LagSeconds) * time.Second, DeadLetters: l.DeadLetters}
	if first := time.Duration(l.FailingAfterMinutes) * time.Minute; first > 0 {
		e.Events.FailingAfter = []time.Duration{first, 4 * first}
	}
}

// receive responds to any request, as its host does now.
func (o *oldWorld) receive(r *request) {
	if found := findUnsetTime([]byte(r.body)); found != "" {
		o.failf("%s got an unset time: %s", r.host, found)
	}
	h := host{behavior: http.StatusOK}
	switch i := slices.IndexFunc(o.hosts, func(h *host) bool { return h.name == r.host }); {
	case i >= 0:
		h = *o.hosts[i]
	case r.host == deadHost:
		h.behavior = http.StatusInternalServerError
	case r.host == eventsHost:
		event := decode[struct {
			Type string `json:"type"`
		}](o.world, []byte(r.body))
		o.logf("  event %s", event.Type)
		o.checked[event.Type]++
	}
	switch h.behavior {
	case hangs:
		h.latency = r.timeout
	case picky:
		h.behavior = []int{http.StatusOK, http.StatusInternalServerError}[r.number%2]
	}
	time.AfterFunc(h.latency, func() { r.response <- h.behavior })
}

var oldActions = []action[*oldWorld]{
	{10, (*oldWorld).createMessages},
	{5, (*oldWorld).send},
	{2, (*oldWorld).sendLarge},
	{2, (*oldWorld).addCustomer},
	{2, (*oldWorld).goQuiet},
	{3, (*oldWorld).deleteSomething},
	{10, (*oldWorld).operate},
	{5, func(o *oldWorld, rng *rand.Rand) { o.changeHost(rng) }},
	{2, func(o *oldWorld, rng *rand.Rand) { o.changeClock(rng) }},
	{2, (*oldWorld).waitSeconds},
	{10, (*oldWorld).waitHours},
	{3, (*oldWorld).restartLater},
	{2, func(o *oldWorld, rng *rand.Rand) { o.cutPower(rng) }},
}

func (o *oldWorld) waitSeconds(rng *rand.Rand) {
	d := oneOf(rng, 2*time.Second, 35*time.Second)
	o.logf("wait %v", d)
	o.pass(d)
}

func (o *oldWorld) waitHours(rng *rand.Rand) { o.age(hours(oneOf(rng, 1, 2, 2, 5, 11, 25, 6*24))) }

// age lets a long time pass. It steps both of the engine's clocks, since the background tasks run
// every second and would take most of the test's time. Then each task runs.
func (o *oldWorld) age(d time.Duration) {
	o.logf("%v pass", d)
	o.receiveWaiting()
	o.skipped.Add(int64(d))
	o.pass(upkeepTime)
}

// restartLater stops the server for a time, after which it may not trust its clock.
func (o *oldWorld) restartLater(rng *rand.Rand) {
	downtime := oneOf(rng, 0, 0, 2*time.Hour, 3*day)
	o.logf("stop for %v", downtime)
	o.receiveWaiting()
	o.stopServer()
	synctest.Sleep(downtime)
	o.startServer()
}

// outliveRetention lets a customer with a dead endpoint go quiet, and reads the routes while its
// data expires. Most runs thus have an endpoint that fails without a stored attempt.
func (o *oldWorld) outliveRetention(rng *rand.Rand) {
	if o.leap.Load() != 0 {
		o.setLeap(0)
	}
	if o.server.engine.ClockLeap() != 0 {
		o.age(2 * time.Hour) // the clock is trusted again
	}
	first := o.companies[0]
	dead, served := o.addCustomerOf(first, deadHost, rng), o.addCustomerOf(first, goodHost, rng)
	later := object{"eventType": "aged", "payload": object{}, "deliverAt": o.server.engine.Now().Add(13 * day)}
	o.write(first, "POST", dead.path(rng, appPath+"/msg"), later) // keeps its destination in the lists
	send := o.write(first, "POST", "/v1/send", object{"target": "https://" + goodHost, "body": "last"}).QueueID
	o.pass(5 * time.Second)

	// A cutoff is a whole hour, or a whole day.
	kept := hours(o.limits.MessageHours + 1)
	if kept > 7*day {
		kept += day
	}
	o.age(kept)
	o.readPlainly(rng, dead)
	o.expectDropped(served.path(rng, appPath+"/msg/"), served.pickID(rng, "msg"))
	if rng.IntN(2) == 0 {
		o.cutPower(rng)
	}
	o.age(max(kept, hours(o.limits.FinishedHours+1))) // the last retry may have made a new attempt
	o.readPlainly(rng, dead)
	o.expectDropped("/v1/deliveries/", send)
}

// expectDropped checks that an object is gone, unless the size limit has refused it and id is empty.
func (o *oldWorld) expectDropped(list, id string) {
	if id != "" {
		o.call("GET", list+id, nil, 404)
		o.checked["dropped for age"]++
	} else if o.limits.DataKiB == 0 {
		o.failf("nothing was created at %s", list)
	}
}

// exceedSizeLimit sends until the size limit drops a delivery that retention would keep.
func (o *oldWorld) exceedSizeLimit(rng *rand.Rand) {
	var accepted []string
	isDropped := func(id string) bool { return o.request(o.key, "GET", "/v1/deliveries/"+id, nil).StatusCode() == 404 }
	for rounds := 0; !slices.ContainsFunc(accepted, isDropped); rounds++ {
		if rounds == 100 {
			o.failf("the size limit has dropped none of %d sends", len(accepted))
		}
		accepted = append(accepted, o.sendLargeTo(o.companies[0], goodHost, rng)...)
		o.pass(6 * time.Second)
	}
	if metrics := o.call("GET", "/metrics", nil, 200); bytes.Contains(metrics, []byte(`harepost_retention_passes_total{reason="size"} 0`)) {
		o.failf("a delivery is gone, but the size limit has dropped nothing")
	}
	o.checked["dropped for size"]++
}

func (o *oldWorld) sendLarge(rng *rand.Rand) {
	o.sendLargeTo(oneOf(rng, o.companies...), oneOf(rng, goodHost, deadHost), rng)
}

// sendLargeTo sends half a MiB that compresses badly, and returns the ids of the accepted sends.
func (o *oldWorld) sendLargeTo(c *company, host string, rng *rand.Rand) (accepted []string) {
	for range 20 {
		var body []byte
		for len(body) < 24<<10 {
			body = strconv.AppendUint(body, rng.Uint64(), 36)
		}
		send := object{"target": "https://" + host, "body": string(body), "delivery": object{"max_attempts": 1}}
		if id := o.write(c, "POST", "/v1/send", send).QueueID; id != "" {
			accepted = append(accepted, id)
		}
	}
	c.ids.add("deliveries", accepted...)
	return accepted
}

// write makes a request of a company, which may be refused: its subject may be gone, or the server full.
func (o *oldWorld) write(c *company, method, path string, body object) (result created) {
	res := o.request(c.key, method, path, body)
	o.logf("%s %s %.100s: %d %.100s", method, path, fmt.Sprint(body), res.StatusCode(), bytes.TrimSpace(res.Body()))
	o.checkResponse(method, path, res)
	if res.StatusCode() < 300 && len(res.Body()) > 0 {
		result = decode[created](o.world, res.Body())
	}
	return result
}
