package clock

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const year = 365 * 24 * time.Hour

// A machine has a true time, a system clock that is off by wrong, and a Clock.
type machine struct {
	*Clock
	t     *testing.T
	fs    vfs.FS
	truth time.Time
	wrong time.Duration
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, fs: vfs.NewMem(), truth: time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)}
	m.start()
	m.BeginTerm(func() int64 { return 0 })
	_, repaired, _ := m.Misplanned()
	repaired()
	return m
}

func (m *machine) start() error {
	boot := m.truth
	m.Clock = New(func() time.Time { return m.truth.Add(m.wrong) }, func() time.Duration { return m.truth.Sub(boot) })
	return m.Load(m.fs, "clock")
}

func (m *machine) restart(downtime, wrong time.Duration) {
	m.t.Helper()
	if err := m.Save(m.fs, "clock"); err != nil {
		m.t.Fatal(err)
	}
	m.truth, m.wrong = m.truth.Add(downtime), wrong
	if err := m.start(); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) run(d time.Duration) {
	m.Check()
	for ; d > 0; d -= time.Second {
		m.truth = m.truth.Add(time.Second)
		m.Check()
	}
}

// expect compares Now and Trusted with the true time.
func (m *machine) expect(when string, now, trusted time.Duration) {
	m.t.Helper()
	if a, b := m.Now().Sub(m.truth), m.Trusted().Sub(m.truth); a != now || b != trusted {
		m.t.Errorf("%s: Now is off by %s and Trusted by %s, want %s and %s", when, a, b, now, trusted)
	}
}

func TestLeapIsDoubtedForAnHour(t *testing.T) {
	for _, leap := range []time.Duration{year, -year, time.Minute, -time.Minute} {
		m := newMachine(t)
		m.wrong = leap
		m.run(Hold - time.Second)
		m.expect("within the hour", max(leap, 0), min(leap, 0))
		if m.Lead() != leap {
			t.Errorf("the lead is %s, want %s", m.Lead(), leap)
		}
		m.run(time.Second)
		m.expect("after the hour", leap, leap)
		if _, _, ok := m.Misplanned(); ok != (leap < 0) {
			t.Errorf("leap of %s: misplanned is %t", leap, ok)
		}
	}
}

func TestFurtherLeapBeginsTheHourAgain(t *testing.T) {
	m := newMachine(t)
	m.wrong = time.Minute
	m.run(Hold - time.Minute)
	m.wrong = year
	m.run(Hold - time.Minute)
	m.expect("after the second leap", year, 0)
}

func TestDriftAndShortDowntimeAreNoLeap(t *testing.T) {
	m := newMachine(t)
	for range 100 {
		m.wrong += time.Second
		m.run(time.Second)
	}
	m.expect("after drifting", m.wrong, m.wrong)
	m.restart(MaxDowntime, m.wrong)
	m.expect("after a restart", m.wrong, m.wrong)
}

func TestOnlyAGapAtTheStartMayBeAStop(t *testing.T) {
	for name, c := range map[string]struct {
		downtime, wrongAtStart, wrongLater time.Duration
		want                               bool
	}{
		"a short stop":         {time.Minute, 0, 0, false},
		"a weekend":            {60 * time.Hour, 0, 0, true},
		"a year ahead":         {time.Minute, year, year, false},
		"behind":               {time.Minute, -time.Hour, -time.Hour, false},
		"a leap while it runs": {time.Minute, 0, time.Hour, false},
		"a leap after a stop":  {time.Hour, 0, time.Hour, false},
	} {
		m := newMachine(t)
		m.restart(c.downtime, c.wrongAtStart)
		m.BeginTerm(nil)
		m.wrong = c.wrongLater
		m.run(time.Second)
		if got := m.MayHaveBeenOff(); got != c.want {
			t.Errorf("%s: MayHaveBeenOff is %t", name, got)
		}
		m.run(Hold)
		if m.MayHaveBeenOff() {
			t.Errorf("%s: the doubt has not ended", name)
		}
	}
}

func TestCorrectionAcrossRestartReportsTheLeapUntilRepaired(t *testing.T) {
	m := newMachine(t)
	m.restart(time.Minute, year)
	planned := m.Now().UnixMilli()
	m.run(10 * time.Minute)
	m.restart(time.Minute, 0)
	m.expect("after the correction", 0, 0)
	m.restart(0, 0)
	leap, repaired, ok := m.Misplanned()
	// The first downtime cannot be told from the leap.
	if shift := leap.Shift(planned, m.Now().UnixMilli()); !ok || shift != (year+time.Minute).Milliseconds() {
		t.Errorf("misplanned %t, by %d ms", ok, shift)
	}
	repaired()
	m.restart(0, 0)
	if _, _, ok := m.Misplanned(); ok {
		t.Error("a repaired leap is reported again")
	}
}

func TestStepBackAfterRealDowntimeHasItsOwnSize(t *testing.T) {
	m := newMachine(t)
	m.restart(7*24*time.Hour, time.Minute)
	m.wrong = 0
	m.Check()
	if leap, _, _ := m.Misplanned(); leap.By != time.Minute.Milliseconds() {
		t.Errorf("the leap has %d ms", leap.By)
	}
}

func TestLeapDuringRepairIsStillReported(t *testing.T) {
	m := newMachine(t)
	m.Witness(m.truth.Add(year).UnixMilli())
	_, repaired, _ := m.Misplanned()
	m.Witness(m.truth.Add(year).UnixMilli())
	repaired()
	if _, _, ok := m.Misplanned(); !ok {
		t.Error("the second entry is not reported")
	}
}

func TestShortLeapShiftsOnlyItsOwnTimes(t *testing.T) {
	m := newMachine(t)
	before := m.Now().UnixMilli()
	m.wrong = 5 * time.Minute
	during := m.Now().UnixMilli()
	m.run(30 * time.Minute)
	m.wrong = 0
	now := m.Now().UnixMilli()
	leap, _, _ := m.Misplanned()
	if a, b := leap.Shift(before, now), leap.Shift(during, now); a != 0 || b != (5*time.Minute).Milliseconds() {
		t.Errorf("a time before the leap is shifted by %d ms, and one during it by %d ms", a, b)
	}
}

func TestSpanCoversALeapForOneWindow(t *testing.T) {
	m := newMachine(t)
	m.wrong = year
	m.run(time.Second)
	m.wrong = 0
	m.run(59 * time.Minute)
	if _, until := m.Span(time.Hour); until < m.truth.Add(year-time.Hour).UnixMilli() {
		t.Error("the span lacks the times of the leap")
	}
	m.run(time.Minute)
	if since, until := m.Span(time.Hour); until != m.truth.UnixMilli() || until-since != time.Hour.Milliseconds() {
		t.Errorf("after one window, the span is %d ms", until-since)
	}
}

// The follower has come to trust its wrong clock, and only the log shows the error.
func TestNewLeaderDoubtsAClockThatDisagreesWithTheLog(t *testing.T) {
	for _, leap := range []time.Duration{year, -year} {
		m := newMachine(t)
		m.wrong = leap
		m.run(2 * Hold)
		m.Witness(m.truth.UnixMilli())
		m.run(Hold)
		m.BeginTerm(nil)
		m.expect("as the leader", max(leap, 0), min(leap, 0))
	}
}

func TestDamagedFileIsRefused(t *testing.T) {
	m := newMachine(t)
	m.restart(0, 0)
	f, err := m.fs.OpenReadWrite("clock", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{1}, 2); err != nil {
		t.Fatal(err)
	}
	f.Close()
	if m.start() == nil {
		t.Error("no error")
	}
	m.expect("without the file", 0, 0)
}

func BenchmarkNow(b *testing.B) {
	for name, now := range map[string]func() time.Time{"system": time.Now, "clock": New(nil, nil).Now} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				now()
			}
		})
	}
}
