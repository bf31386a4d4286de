package space

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/must"
)

const (
	gib  = 1 << 30
	week = 7 * day
)

// A store is the model of a server: data arrives at a rate, and retention drops it in passes.
type store struct {
	keep, pass time.Duration
	roomGiB    float64
	limitGiB   float64
	history    func(age time.Duration) float64 // GiB a day, at a time since the start
	lasting    func(age time.Duration) float64 // the same for dead letters
	watchFrom  time.Duration                   // the start of the process
}

func constantly(rate float64) func(time.Duration) float64 {
	return func(time.Duration) float64 { return rate }
}

// between adds a rate to another for a period.
func between(from, to time.Duration, rate, other float64) func(time.Duration) float64 {
	return func(age time.Duration) float64 {
		if age >= from && age < to {
			return rate + other
		}
		return other
	}
}

// officeHours has all of its mean rate in eight hours of five days.
func officeHours(rate float64) func(time.Duration) float64 {
	return func(age time.Duration) float64 {
		if age%day < 8*time.Hour && age%week < 5*day {
			return rate * 3 * 7 / 5
		}
		return 0
	}
}

// An outcome says when a store had each severity first, and when its disk was full. 0 is never.
type outcome struct {
	notice, warning, lastWarning, full time.Duration
	forecast                           *Forecast // the last
	foreseen                           time.Duration
}

func (s store) run(length time.Duration) (o outcome) {
	const step = 2 * time.Minute
	var g growth
	var arrived []float64
	var history, lasting float64
	start, dropped := time.Date(2030, 1, 7, 0, 0, 0, 0, time.UTC), 0
	for age := step; age <= length; age += step {
		arrived = append(arrived, s.history(age)*gib*float64(step)/float64(day))
		history += arrived[len(arrived)-1]
		if s.lasting != nil {
			lasting += s.lasting(age) * gib * float64(step) / float64(day)
		}
		for time.Duration(dropped+1)*step <= (age-s.keep).Truncate(s.pass) || s.limitGiB > 0 && history > s.limitGiB*gib {
			history, dropped = history-arrived[dropped], dropped+1
		}
		r := room{dataBytes: int64(history + lasting), spareBytes: int64(s.roomGiB*gib - history - lasting), limitBytes: int64(s.limitGiB * gib)}
		if r.spareBytes < 0 {
			o.full = age
			break
		}
		if age < s.watchFrom {
			continue
		}
		g.add(sample{at: start.Add(age), expiring: map[time.Duration]amount{s.keep: {bytes: int64(history)}}, lasting: int64(lasting)})
		if age%(10*time.Minute) != 0 {
			continue
		}
		o.forecast = g.forecast(r)
		for _, c := range (&report{survey: &survey{forecast: o.forecast}}).conditions() {
			if c.Severity() == condition.Warning {
				o.lastWarning = age
				if o.warning == 0 {
					o.warning, o.foreseen = age, o.forecast.FullAt.Sub(start)
				}
			} else if o.notice == 0 {
				o.notice = age
			}
		}
	}
	return o
}

func wantWithin(t *testing.T, what string, got, from, to time.Duration) {
	t.Helper()
	if got < from || got > to {
		t.Errorf("%s is at %v, want %v to %v", what, got, from, to)
	}
}

func TestWarningComesOnceGrowthHasLastedForATenthOfTheTimeLeft(t *testing.T) {
	t.Parallel()
	o := store{keep: week, pass: time.Hour, roomGiB: 500, history: constantly(250)}.run(week)
	wantWithin(t, "the warning", o.warning, 48*time.Hour/11, 9*time.Hour)
	wantWithin(t, "the foreseen end", o.foreseen, o.full-10*time.Minute, o.full+10*time.Minute)
	must.Equal(t, "the time of a notice", o.notice, 0)
	must.Equal(t, "the level in GiB", math.Round(float64(o.forecast.LevelBytes)/gib), 1750)
	must.Equal(t, "GiB a day", math.Round(float64(o.forecast.BytesPerDay)/gib), 250)
}

func TestDistantEndIsSilentThenANoticeThenAWarning(t *testing.T) {
	t.Parallel()
	o := store{keep: week, pass: time.Hour, roomGiB: 100, history: constantly(0), lasting: constantly(1)}.run(101 * day)
	wantWithin(t, "the notice", o.notice, 10*day-time.Hour, 10*day+time.Hour)
	wantWithin(t, "the warning", o.warning, 93*day-time.Hour, 93*day+time.Hour)
	must.Equal(t, "the cause", o.forecast.cause, byDeadLetters)

	o = store{keep: 90 * day, pass: day, roomGiB: 50, history: constantly(1)}.run(3 * day)
	wantWithin(t, "the notice for an end in 50 days", o.notice, day, 2*day+time.Hour)
}

// A store that has levelled off raises no warning.
func TestHealthyStoreRaisesNoWarning(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]store{
		"it will level off just below the disk": {keep: week, pass: time.Hour, roomGiB: 75, history: constantly(10)},
		"it has levelled off, with peaks":       {keep: week, pass: time.Hour, roomGiB: 85, history: officeHours(10), watchFrom: 8 * day},
		"messages are dropped once a day":       {keep: week, pass: day, roomGiB: 90, history: constantly(10), watchFrom: 9 * day},
		"a short import has ended":              {keep: 90 * day, pass: day, roomGiB: 100, history: between(day, day+10*time.Minute, 3000, 0)},
		"an import beside the usual traffic":    {keep: week, pass: time.Hour, roomGiB: 110, history: between(9*day, 9*day+4*time.Minute, 1000, 10)},
		"its limit fits":                        {keep: week, pass: time.Hour, roomGiB: 100, limitGiB: 70, history: constantly(250)},
	} {
		if o := s.run(16 * day); o.warning != 0 || o.full != 0 {
			t.Errorf("%s: warned at %v, full at %v", name, o.warning, o.full)
		}
	}
}

func TestWarningEndsSoonAfterALongImport(t *testing.T) {
	t.Parallel()
	o := store{keep: 90 * day, pass: day, roomGiB: 100, history: between(0, 6*time.Hour, 200, 0)}.run(5 * day)
	wantWithin(t, "the last warning", o.lastWarning, 5*time.Hour, 7*time.Hour+30*time.Minute)
}

func TestLimitAboveTheDiskIsNoCure(t *testing.T) {
	t.Parallel()
	o := store{keep: week, pass: time.Hour, roomGiB: 100, limitGiB: 200, history: constantly(50)}.run(week)
	wantWithin(t, "the warning", o.warning, time.Hour, o.full/4)
}

// A lasting growth that will fill the disk raises a warning early. Whatever the rate, the retention and the moment at
// which the traffic rises, a person has most of the time that is left.
func TestEveryLastingRiseIsForeseen(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		rise, left := time.Duration(r.Int64N(int64(10*day))), 6*time.Hour+time.Duration(r.Int64N(int64(5*day)))
		s := store{keep: week * time.Duration(1+r.IntN(3)), pass: []time.Duration{time.Hour, day}[r.IntN(2)], roomGiB: 100}
		s.history = between(rise, math.MaxInt64, 100*float64(day)/float64(left), r.Float64())
		o := s.run(rise + 2*left)
		wantWithin(t, fmt.Sprint("the warning of seed ", seed), o.warning, rise, rise+(o.full-rise)/4)
	}
}

func TestSamplesOfFourDaysStayFew(t *testing.T) {
	t.Parallel()
	var g growth
	start := time.Now()
	for age := time.Duration(0); age < 5*day; age += time.Minute {
		g.add(sample{at: start.Add(age)})
	}
	if span := g.last().at.Sub(g[0].at); len(g) > 500 || span < 4*day || span > 4*day+4*time.Hour {
		t.Errorf("%d samples cover %v", len(g), span)
	}
}
