package model

import (
	"math/rand/v2"
	"slices"
	"testing/synctest"
	"time"
)

func (w *world) replayAll(rng *rand.Rand) { w.replayDeadLetters(w.misdated && rng.IntN(2) == 0) }

// replayDeadLetters replays the dead letters up to now, or those with a date in the future.
func (w *world) replayDeadLetters(future bool) {
	filter := object{}
	if future {
		filter["since"] = w.server.engine.Now().Add(2 * time.Minute)
	}
	w.runJob("/v1/dead-letters/replay", object{"filter": filter}, (*entry).dead, (*entry).replay)
}

func (w *world) cancelAll(rng *rand.Rand) {
	if e := w.pickEndpoint(rng); e != nil {
		selects := func(d *entry) bool { return d.endpoint == e && d.pending() }
		w.runJob("/v1/deliveries/cancel", object{"filter": object{"destination": "flow:" + e.id}}, selects, (*entry).cancel)
	}
}

// runJob runs a bulk job of /v1, which takes no time, and applies its change to the ledger.
func (w *world) runJob(path string, body object, selects func(*entry) bool, change func(*entry)) {
	w.logf("%s %v", path, body)
	id := decode[created](w, w.call("POST", path, body, 202)).JobID
	synctest.Wait()
	since, future := body["filter"].(object)["since"].(time.Time)
	want := jobView{Status: "done"}
	for _, d := range w.entries {
		if inPeriod := future && !d.date.Before(since) || !future && !d.date.After(w.server.engine.Now()); inPeriod && selects(d) {
			change(d)
			want.Done++
		}
	}
	if got := get[jobView](w, "/v1/jobs/"+id); got != want {
		w.failf("the job is %+v, want %+v", got, want)
	}
}

type taskView struct {
	Status string `json:"status"`
	Data   struct {
		Sent int `json:"messagesSent"`
	} `json:"data"`
}

func (w *world) startTask(rng *rand.Rand) {
	e := w.pickEndpoint(rng)
	if e == nil || w.misdated { // a period cannot include the future
		return
	}
	if e.order != nil { // the task would wait for turns, in which attempts change what it selects
		return
	}
	switch rng.IntN(4) {
	case 0:
		w.runTask(e, "replay-missing", object{}, func(m *message, d *entry) bool {
			return d == nil && e.subscribes(m) && !m.deliverAt.After(time.Now())
		})
	case 1:
		body, status := object{}, rng.IntN(2*len(progressNames))
		if status < len(progressNames) {
			body["status"] = status
		}
		w.runTask(e, "bulk-replay", body, func(_ *message, d *entry) bool {
			return d != nil && d.attempted() && (status >= len(progressNames) && d.final != canceled || status < len(progressNames) && d.progress() == progressNames[status])
		})
	default:
		w.recoverAt(e)
	}
}

func (w *world) recoverAt(e *endpoint) {
	hasFailed := func(a attempt) bool { return a.final != canceled }
	w.runTask(e, "recover", object{}, func(_ *message, d *entry) bool {
		return d != nil && slices.ContainsFunc(d.attempts, hasFailed) && !d.arrived && d.final != canceled
	})
}

// runTask runs a task at an endpoint. selects decides on a message, whose delivery d may be nil.
func (w *world) runTask(e *endpoint, route string, body object, selects func(m *message, d *entry) bool) {
	path := e.path() + "/" + route
	body["since"] = w.start.Add(-time.Hour)
	if e.disabled {
		w.logf("%s %s, which is disabled", route, e.name)
		w.call("POST", path, body, 400, 409)
		return
	}
	if e.rate != 0 {
		// The task would take time, in which attempts change what it selects.
		e.rate = 0
		w.step(func() { w.patch(e, object{"throttleRate": nil}) })
		w.runTask(e, route, body, selects)
		return
	}
	w.logf("%s %s %v", route, e.name, body)
	id := decode[created](w, w.call("POST", path, body, 202)).ID
	synctest.Wait()
	want := taskView{Status: "finished"}
	for _, m := range w.messages {
		if d := w.find(m, e); selects(m, d) && !m.expunged && (d == nil || d.resends == 0) {
			w.entryAt(m, e).resend()
			want.Data.Sent++
		}
	}
	if got := get[taskView](w, "/api/v1/background-task/"+id); got != want {
		w.failf("the task is %+v, want %+v", got, want)
	}
}
