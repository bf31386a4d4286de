package model

import (
	"fmt"
	"math/rand/v2"
	"time"
)

const schedulePath = "/v1/schedules/timer"

type scheduleView struct {
	Next    time.Time `json:"next_run_at"`
	LastRun struct {
		ID     string `json:"queue_id"`
		Status string `json:"status"`
	} `json:"last_run"`
}

// runSchedule lets the one schedule make a run, at its time or on request, and pauses it again. The
// run's delay gives the ledger time to learn its id.
func (w *world) runSchedule(rng *rand.Rand) {
	d := &entry{name: fmt.Sprint("run", len(w.entries)), host: oneOf(rng, w.hosts...), planned: true, budget: 1 + rng.IntN(4)}
	d.body = d.name
	send := object{
		"target": d.host.url(), "body": d.body, "delay_ms": 20_000,
		"delivery": object{"max_attempts": d.budget, "base_delay_ms": 10_000, "max_delay_ms": 60_000},
	}
	d.callbacks.addTo(send, rng)
	manual := rng.IntN(3) == 0 || w.leap.Load() != 0 || w.misdated
	w.logf("schedule %v, manual: %t", send, manual)
	next := decode[scheduleView](w, w.call("PUT", schedulePath, object{"cron": "* * * * *", "paused": manual, "send": send}, 200, 201)).Next
	if manual {
		w.call("POST", schedulePath+"/run", nil, 202)
	} else {
		w.pass(next.Sub(w.server.engine.Now()))
		w.settle()
	}
	d.id, d.date = decode[scheduleView](w, w.call("POST", schedulePath+"/pause", nil, 200)).LastRun.ID, w.server.engine.Now()
	if d.id == "" || w.byID[d.id] != nil {
		w.failf("the schedule has made no run at %v", next)
	}
	w.add(d)
}

// checkSchedule checks that the schedule agrees with its last run's delivery.
func (w *world) checkSchedule() {
	last := decode[scheduleView](w, w.call("GET", schedulePath, nil, 200, 404)).LastRun
	if last.ID == "" {
		return
	}
	got := decode[struct {
		Status string `json:"status"`
	}](w, w.call("GET", "/v1/deliveries/"+last.ID, nil, 200, 404))
	if got.Status != last.Status {
		w.failf("the schedule shows %s as %q, and its delivery is %q", last.ID, last.Status, got.Status)
	}
}
