package model

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The documented rules for a receiver that fails.
const (
	passingFailure = time.Minute      // failures may raise nothing for so long
	idleFailure    = 10 * time.Minute // a destination with nothing pending is reported for so long
)

// sameMoment is how close two responses must be for the server to record them in either order.
const sameMoment = 2 * time.Millisecond

// A health is what the ledger knows of the responses at a destination or an endpoint.
type health struct {
	failedAt, succeededAt time.Time
	failsSince            time.Time // when fails became true
	doubtedAt             time.Time // of the last success, or of a response that the server may not count

	mayFail bool // the last response that the server counts may be a failure
	fails   bool // it certainly is
	refused bool // and its connection was refused
}

// note adds a response. It counts for certain unless its delivery was changed meanwhile.
func (h *health) note(a attempt, counts bool) {
	now := time.Now()
	if a.succeeded() || !counts {
		h.doubtedAt = now
	}
	if !h.fails {
		h.failsSince = now
	}
	h.fails = now.Sub(h.doubtedAt) > sameMoment
	isLast := now.Sub(h.failedAt) > sameMoment
	if a.succeeded() {
		h.succeededAt, h.mayFail = now, h.mayFail && !(counts && isLast)
	} else {
		h.failedAt, h.mayFail, h.refused = now, true, a.cause == "connection_refused" && (h.refused || isLast)
	}
}

// forget notes a power cut, which loses up to a minute of the statistics.
func (h *health) forget() { h.fails, h.mayFail = false, !h.failedAt.IsZero() }

// isLasting reports whether the failures are more than those of a healthy receiver.
func (h *health) isLasting(hasPending bool) bool {
	if hasPending { // a retry may still decide
		return h.fails && h.failedAt.Sub(h.failsSince) > passingFailure+maxAttemptTime
	}
	return h.fails && time.Since(h.failsSince) > passingFailure+time.Second
}

// maxAttemptTime covers an attempt that the ledger dates by its end, and the server by its start.
const maxAttemptTime = 31 * time.Second

// An expectation is the ledger's list of conditions, each as its severity, kind and subject.
type expectation struct {
	required []string
	allowed  []string // the ledger cannot tell, such as whether a few failures are chance
}

func (x *expectation) add(required, allowed bool, words ...any) {
	if line := strings.TrimSpace(fmt.Sprintln(words...)); required {
		x.required = append(x.required, line)
	} else if allowed {
		x.allowed = append(x.allowed, line)
	}
}

func (w *world) count(matches func(*entry) bool) int {
	return len(w.lines(matches, (*entry).status))
}

// expectConditions derives the conditions from the ledger alone. Whatever waits for a person is
// required. Only whether a receiver counts as failing can be open.
func (w *world) expectConditions() (x expectation) {
	leapt := !w.leaptAt.IsZero() // the server's times may then be in any order
	x.add(false, leapt, "error clock_leapt")
	x.add(false, leapt, "notice clock_doubted")
	ofCustomers := w.count(func(d *entry) bool { return d.dead() && d.endpoint != nil })
	own := w.count((*entry).dead) - ofCustomers
	for line, count := range map[string]int{"warning dead_letters": own, "customer's dead_letters": ofCustomers} {
		for recent := 1; recent <= count; recent++ {
			x.add(recent == count && !w.aged, w.aged, line, recent)
		}
	}
	if d := w.orderingKey.blocker; d != nil {
		waiting := w.count(func(other *entry) bool { return other.order == d.order && other.pending() })
		x.add(waiting > 0 || !w.aged, true, "warning order_blocked", d.id, max(waiting, 1))
	}
	x.add(w.queue.paused, false, "notice queue_paused jobs", max(w.count((*entry).inQueue), 1))

	for _, h := range w.hosts {
		name, idle := "https://"+h.name+":443", time.Since(h.health.failedAt)
		hasPending := w.count(func(d *entry) bool { return d.host == h && d.pending() }) > 0
		mayFail := h.health.mayFail && (hasPending || leapt || idle < idleFailure+time.Second)
		x.add(!leapt && h.health.isLasting(hasPending) && idle < idleFailure-time.Second, mayFail, "warning destination_failing", name)
		x.add(false, hasPending && !h.health.failedAt.IsZero(), "notice destination_throttled", name)
	}
	for _, e := range w.endpoints {
		hasPending := w.count(func(d *entry) bool { return d.endpoint == e && d.pending() }) > 0
		if e.deleted {
			x.add(e.paused && hasPending, false, "notice destination_paused", "flow:"+e.id)
			continue
		}
		x.add(e.paused, false, "notice destination_paused", e.id)
		x.add(e.blocker() != nil, false, "customer's endpoint_blocked", e.id)
		x.add(e.disabledByServer && !leapt, e.disabledByServer, "customer's endpoint_disabled", e.id)
		x.add(false, e.disabled && hasPending, "customer's destination_throttled", "flow:"+e.id) // they are dropped at its pace
		if h := &e.health; !e.disabled && !e.paused && e.blocker() == nil {
			isDown := !leapt && h.isLasting(hasPending) && (h.refused || h.succeededAt.IsZero())
			x.add(isDown, h.mayFail || leapt && !h.failedAt.IsZero(), "customer's endpoint_failing", e.id)
			startsSlowly := time.Since(e.resumedAt) < time.Minute // with a backlog that the pause has made late
			x.add(false, (h.mayFail || startsSlowly) && hasPending, "customer's destination_throttled", "flow:"+e.id)
			x.add(false, h.mayFail && hasPending, "customer's deliveries_overdue", "flow:"+e.id) // behind a breaker
		}
	}
	return x
}

type conditionView struct {
	Kind     string `json:"kind"`
	Severity string `json:"severity"`
	Owner    string `json:"owner"`
	Count    int    `json:"count"`
	Subject  struct {
		ID string `json:"id"`
	} `json:"subject"`
}

// String returns the condition as an expectation has it.
func (c conditionView) String() string {
	text := c.Severity + " " + c.Kind
	if c.Owner == "customer" && c.Severity == "notice" {
		text = "customer's " + c.Kind
	}
	switch c.Kind {
	case "dead_letters":
		return fmt.Sprint(text, " ", c.Count)
	case "order_blocked", "queue_paused":
		return fmt.Sprint(text, " ", c.Subject.ID, " ", c.Count)
	}
	return strings.TrimSpace(text + " " + c.Subject.ID)
}

// checkConditions checks that the list has what the ledger requires and nothing that it cannot
// explain. So the verdict is clean exactly when no work needs a person.
func (w *world) checkConditions() {
	shown := get[struct {
		Verdict string          `json:"verdict"`
		Data    []conditionView `json:"data"`
	}](w, "/v1/conditions?limit=1000")
	x := w.expectConditions()
	want := x.required
	var got []string
	for _, c := range shown.Data {
		if got = append(got, c.String()); slices.Contains(x.allowed, c.String()) {
			want = append(want, c.String())
		}
	}
	w.compare("/v1/conditions", got, want)

	verdict := "ok"
	for _, severity := range []string{"notice", "warning", "error"} {
		if slices.ContainsFunc(want, func(line string) bool { return strings.HasPrefix(line, severity) }) {
			verdict = severity
		}
	}
	if shown.Verdict != verdict {
		w.failf("the verdict is %q, want %q", shown.Verdict, verdict)
	}
	w.checked["verdict "+verdict]++
	for _, line := range x.required {
		w.checked[strings.Fields(line)[1]]++
	}
}
