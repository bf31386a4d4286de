package model

import (
	"math/rand/v2"
	"time"

	"github.com/harepost/harepost/engine/condition"
)

const (
	day = 24 * time.Hour

	// clockError is logged after a leap.
	clockError = "the clock has jumped"

	// maxLeapTime is when a wrong clock is corrected. With the longest step, it stays below an hour.
	maxLeapTime = 30 * time.Minute

	// noticeTime is how long the server may take to react to a change of the clock.
	noticeTime = 1500 * time.Millisecond

	// maxDelay is the longest wait that any policy of the test allows, with its jitter.
	maxDelay = 75 * time.Second
)

// systemTime returns the time of the server's clock, which may be wrong. time.Now is the true time.
func (w *world) systemTime() time.Time {
	return time.Now().Round(0).Add(time.Duration(w.leap.Load() + w.skipped.Load()))
}

func (w *world) isAhead() bool { return w.leap.Load() > 0 }

// changeClock makes the clock leap, or corrects it. The longest leap ahead exceeds the time for which
// dead letters are reported, but not the span of the lists of /api/v1.
func (w *world) changeClock(rng *rand.Rand) {
	if w.leap.Load() != 0 {
		w.setLeap(0)
	} else if w.script.Config.Leaps {
		w.setLeap(oneOf(rng, disableAfter*8/5, 8*time.Hour, 60*day, -8*time.Hour, -365*day))
	}
}

// correctClock corrects a clock that has been wrong for at least that long.
func (w *world) correctClock(after time.Duration) {
	if w.leap.Load() != 0 && time.Since(w.leaptAt) >= after {
		w.step(func() { w.setLeap(0) })
	}
}

func (w *world) setLeap(leap time.Duration) {
	w.logf("the clock is off by %v", leap)
	w.leap.Store(int64(leap))
	w.causedErrors = append(w.causedErrors, clockError)
	w.leaptAt, w.misdated = time.Now(), w.misdated || leap > 0
	w.aged = w.aged || leap.Abs() > condition.DeadLetterNews
	for _, d := range w.entries {
		d.due, d.checked = time.Time{}, ""
	}
	for _, r := range w.inFlight {
		r.result.movedTo = time.Time{}
	}
	for _, e := range w.endpoints {
		e.streak = period{}
	}
	w.pass(noticeTime)
}
