package e2e

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
)

// An attemptRecorder is a target that records each attempt with the server run that made it. A run
// lasts from one start of the server to the next.
type attemptRecorder struct {
	*harness.Receiver
	t       testing.TB
	respond func(recordedAttempt) (status int)

	run atomic.Int32 // the current one

	mu       sync.Mutex
	attempts map[string][]recordedAttempt // by delivery, in order
	shown    map[string]int32             // the run in which a delivery was first shown as delivered
}

// A recordedAttempt is one request of the server.
type recordedAttempt struct {
	run    int32
	id     string // delivery id
	number int
	path   string
	text   string // the beginning of the body
	header http.Header
}

// recordedTextBytes is how much of a body is recorded.
const recordedTextBytes = 64

func startRecorder(t testing.TB, respond func(recordedAttempt) (status int)) *attemptRecorder {
	t.Helper()
	r := &attemptRecorder{t: t, respond: respond, attempts: map[string][]recordedAttempt{}, shown: map[string]int32{}}
	r.Receiver = startReceiver(t, r.record)
	return r
}

func (r *attemptRecorder) record(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return // the server was killed while it sent the request
	}
	number, err := strconv.Atoi(req.Header.Get("X-Harepost-Attempt"))
	if err != nil {
		r.t.Errorf("an attempt without a number: %v", req.Header)
	}
	a := recordedAttempt{
		run: r.run.Load(), id: req.Header.Get("X-Harepost-Delivery"), number: number,
		path: req.URL.Path, text: string(body[:min(len(body), recordedTextBytes)]), header: req.Header,
	}
	r.mu.Lock()
	r.attempts[a.id] = append(r.attempts[a.id], a)
	r.mu.Unlock()
	w.WriteHeader(r.respond(a))
}

// settle waits until every request of a killed server has been recorded.
func (r *attemptRecorder) settle() {
	r.t.Helper()
	if err := r.Settle(cmdtest.Context(r.t)); err != nil {
		r.t.Fatal(err)
	}
}

// attemptsOf returns the attempts of a delivery so far.
func (r *attemptRecorder) attemptsOf(id string) []recordedAttempt {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.attempts[id]
}

// deliveries returns the number of distinct deliveries that arrived.
func (r *attemptRecorder) deliveries() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.attempts)
}

// markShown records that the API reported deliveries as delivered. The API does so only after the
// attempt's record is synced, so a later kill must not repeat the attempt.
func (r *attemptRecorder) markShown(ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		if r.shown[id] == 0 {
			r.shown[id] = r.run.Load()
		}
	}
}

// checkRepeats fails the test if an attempt arrived twice in one run, or if a delivery reported as
// delivered was attempted again after a kill.
func (r *attemptRecorder) checkRepeats(t *testing.T) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	allowed := map[int32]int{} // repeats, by the run of the earlier attempt
	for id, attempts := range r.attempts {
		last := map[int]recordedAttempt{}
		for _, a := range attempts {
			before, repeated := last[a.number]
			last[a.number] = a
			if shown := r.shown[id]; shown != 0 && a.run > shown {
				t.Errorf("%s was shown as delivered in run %d, and attempt %d was made in run %d", id, shown, a.number, a.run)
			}
			switch {
			case repeated && before.run == a.run:
				t.Errorf("%s: attempt %d was made twice in run %d", id, a.number, a.run)
			case repeated:
				allowed[before.run]++
			}
		}
	}
	t.Logf("attempts repeated, by the run that a kill ended: %v; %d deliveries had been shown as delivered before a kill", allowed, len(r.shown))
}

// checkArrived fails the test unless every delivery has arrived.
func (r *attemptRecorder) checkArrived(t *testing.T, what string, ids []string) {
	t.Helper()
	missing := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return len(r.attemptsOf(id)) > 0 })
	if len(missing) > 0 {
		t.Errorf("%s: %d of %d never arrived, such as %s", what, len(missing), len(ids), missing[0])
	}
}

// waitArrived waits until every delivery has arrived.
func (r *attemptRecorder) waitArrived(what string, ids []string) {
	r.t.Helper()
	until(r.t, what+" has arrived", func() (bool, string) {
		missing := slices.ContainsFunc(ids, func(id string) bool { return len(r.attemptsOf(id)) == 0 })
		return !missing, fmt.Sprintf("of %d", len(ids))
	})
}
