package model

import (
	"encoding/json/v2"
	"flag"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/harepost/harepost/engine/chance"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// hasChecksFlag is true if -rapid.checks is given, as by `make delivery-model`.
var hasChecksFlag bool

func TestMain(m *testing.M) {
	flag.Parse()
	flag.Visit(func(f *flag.Flag) { hasChecksFlag = hasChecksFlag || f.Name == "rapid.checks" })
	m.Run()
}

// A script is drawn before it is played, so the server's own randomness cannot change it.
type script struct {
	Config config
	Seed   uint64
	Steps  [][]uint64 // each seeds one action; the groups let rapid shrink a long script to nothing

	// Only for a run that grows old.
	Limits   limits   `json:",omitzero"`
	OldSteps []uint64 `json:",omitzero"`
}

var scripts = rapid.Custom(func(t *rapid.T) script {
	return script{
		Config: config{
			InMemory:        rapid.SampledFrom([]int{1000, 1, 4}).Draw(t, "in memory"),
			BreakerFailures: rapid.SampledFrom([]int{10, 2}).Draw(t, "breaker failures"),
			Encrypted:       rapid.Bool().Draw(t, "encrypted"),
			Leaps:           rapid.IntRange(0, 2).Draw(t, "leaps") == 2,
		},
		Seed:  rapid.Uint64().Draw(t, "seed"),
		Steps: rapid.SliceOfN(rapid.SliceOf(rapid.Uint64()), 8, 8).Draw(t, "steps"),
	}
})

// scriptVariable holds a script as JSON, to play it instead of random ones.
const scriptVariable = "HAREPOST_MODEL_SCRIPT"

// Every send and message arrives, or is listed as failed with a reason. All views agree with what the receiver saw,
// through changes, resends, power cuts and jumps of the clock.
func TestEveryDeliveryArrivesOrVisiblyFailsAndAllViewsAgree(t *testing.T) {
	checkScripts(t, scripts, 40)
}

// Data that retention or the size limit has dropped causes no panic, no status 500 and no unset time in any view or
// event.
func TestServerThatDropsDataKeepsItsInvariants(t *testing.T) {
	checkScripts(t, oldScripts, 12)
}

// checkScripts plays n random scripts, or a quarter of them with -short, unless -rapid.checks
// or scriptVariable is set.
func checkScripts(t *testing.T, scripts *rapid.Generator[script], n int) {
	if !hasChecksFlag {
		checks := n
		if testing.Short() {
			checks = 5 * n / 4 // rapid then plays a fifth
		}
		must.NoError(t, flag.Set("rapid.checks", strconv.Itoa(checks)))
	}
	var shortest *world // of the failed runs
	checked := make(map[string]int)
	defer func() {
		t.Logf("checked: %v", checked)
		if shortest != nil {
			t.Logf("the shortest failed run, with times in seconds:\n%s", strings.Join(shortest.journal, "\n"))
			t.Logf("to play it again:\n%s='%s' go test ./test/model -run %s", scriptVariable, shortest.script.encode(t), t.Name())
		}
	}()
	play := func(t rapid.TB, s script) {
		w := &world{t: t, script: s, checked: checked}
		defer func() {
			if t.Failed() && (shortest == nil || len(w.journal) <= len(shortest.journal)) {
				shortest = w
			}
		}()
		w.play()
	}
	if text := os.Getenv(scriptVariable); text != "" {
		var s script
		must.NoError(t, json.Unmarshal([]byte(text), &s))
		synctest.Test(t, func(t *testing.T) { play(t, s) })
		return
	}
	randtest.Check(t, func(t *rapid.T) {
		s := scripts.Draw(t, "script")
		rapid.SyncTest(t, func(t *rapid.T) { play(t, s) })
	})
}

func (s script) encode(t *testing.T) []byte {
	text, err := json.Marshal(s)
	must.NoError(t, err)
	return text
}

func TestSameSeedGivesTheSameRun(t *testing.T) {
	randtest.Each(t, 2, func(t *testing.T, seed uint64) {
		journalOf := func(s script) []string {
			w := &world{script: s, checked: map[string]int{}}
			synctest.Test(t, func(t *testing.T) {
				w.t = t
				w.play()
			})
			return w.journal
		}
		var printed script
		must.NoError(t, json.Unmarshal(scripts.Example(int(seed)).encode(t), &printed))
		first, second := journalOf(scripts.Example(int(seed))), journalOf(printed)
		for i := range min(len(first), len(second)) {
			if first[i] != second[i] {
				t.Fatalf("the runs differ after\n%s\nThe first has\n%s\nand the second\n%s", strings.Join(first[max(i-12, 0):i], "\n"), first[i], second[i])
			}
		}
		must.Equal(t, "the length of the second journal", len(second), len(first))
	})
}

func (w *world) play() {
	s := w.script
	defer chance.Replace(randtest.Shared(s.Seed))()
	defer w.close()
	w.open()
	w.logf("%+v", s.Config)
	setup := rand.New(rand.NewPCG(s.Seed, 0))
	for range 2 {
		w.createEndpoint(setup)
		w.changeHost(setup)
		w.changeHost(setup)
	}
	w.createMessage(setup)
	w.step(func() {})
	for _, rng := range s.sources(slices.Concat(s.Steps...)) {
		w.correctClock(maxLeapTime)
		w.step(func() { act(w, actions, rng) })
	}
	if s.Limits == (limits{}) {
		w.finish()
	} else {
		w.growOld(setup)
	}
	w.stopServer()
	w.must(verifyState(w.fs))
}

// sources returns a source of randomness for each step.
func (s script) sources(steps []uint64) (sources []*rand.Rand) {
	repeats := make(map[uint64]uint64) // rapid draws small numbers again and again
	for _, seed := range steps {
		repeats[seed]++
		sources = append(sources, rand.New(rand.NewPCG(s.Seed+repeats[seed], seed)))
	}
	return sources
}

// step runs an action, and checks the views after it.
func (w *world) step(act func()) {
	before := w.server
	act()
	w.settle()
	w.checkViews(w.server != before)
	w.pass(time.Millisecond)
	w.settle()
}

// maxDrain is how long the last deliveries may take. It covers the probes of an open breaker.
const maxDrain = 30 * time.Minute

// finish repairs the receivers and lets all deliveries end. Sending the listed failures again must
// then bring every delivery to its receiver, unless its owner has withdrawn it.
func (w *world) finish() {
	w.correctClock(0)
	w.logf("the receivers heal")
	for _, h := range w.hosts {
		h.behavior, h.latency = http.StatusOK, 0
	}
	w.step(w.respondNow)
	w.setQueue(namedQueue{parallelism: 3})
	for _, e := range w.endpoints {
		if e.paused {
			w.setPaused(e, false)
		}
	}
	w.drain()

	for _, e := range w.endpoints {
		if !e.deleted {
			if e.disabled {
				w.setDisabled(e, false)
			}
			if e.blocker() != nil {
				w.skipAt(e)
			}
			w.sendFailuresAgain(e)
		}
	}
	w.drain()
	for _, e := range w.endpoints { // unlike a resend, a replay needs the subscription
		if !e.deleted && e.eventTypes != nil {
			e.eventTypes = nil
			w.patch(e, object{"eventTypes": nil})
		}
	}
	if w.misdated {
		w.step(func() { w.replayDeadLetters(true) })
		w.pass(2 * time.Minute)
		w.settle()
	}
	w.step(func() { w.replayDeadLetters(false) })
	w.drain()
	for _, d := range w.entries {
		withdrawn := d.message == nil && d.final == canceled || d.message != nil && (d.message.expunged || d.endpoint.deleted)
		if !d.everSucceeded && !withdrawn {
			w.failf("%s has not arrived, although its failure was recovered or replayed", d.name)
		}
	}
}

// sendFailuresAgain recovers an endpoint. A recovery misses what a clock that was ahead has dated,
// and takes time at an ordered endpoint.
func (w *world) sendFailuresAgain(e *endpoint) {
	recovers := !w.misdated && e.order == nil
	if recovers {
		w.step(func() { w.recoverAt(e) })
	}
	for _, d := range w.entries {
		if d.endpoint == e && (d.progress() == canceled || d.progress() == "fail" && !recovers) {
			w.step(func() { w.resendTo(d.message, e) })
		}
	}
}

// drain waits until no delivery is pending, except behind a dead letter.
func (w *world) drain() {
	deadline := time.Now().Add(maxDrain)
	for wait := time.Second; ; wait = min(2*wait, time.Minute) {
		w.pass(wait)
		w.settle()
		i := slices.IndexFunc(w.entries, func(d *entry) bool { return d.pending() && d.blocker() == nil })
		if i < 0 {
			break
		}
		if time.Now().After(deadline) {
			w.checkViews(true)
			w.failf("%s is still pending after %v", w.entries[i].name, maxDrain)
		}
	}
	w.checkViews(true)
}
