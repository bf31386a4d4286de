package backups

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/cron"
	"github.com/harepost/harepost/test/must"
)

const day = 24 * time.Hour

// A server is a Source with a scheduler and a clock that the test sets. It must run in a bubble.
type server struct {
	Target // its faults follow
	*Scheduler
	t     *testing.T
	store string
	stop  func()

	offset, leap atomic.Int64
	follows      atomic.Bool
	staged       atomic.Int64
	takes        atomic.Int64 // the duration of a backup

	damagesData, hangs                    atomic.Bool
	flipsByte, deniesReads, deniesDeletes atomic.Bool
}

// startServer starts a leader whose clock begins at noon of the date.
func startServer(t *testing.T, dir, store, date string, prepare ...func(*server)) *server {
	s := &server{Target: directory(dir), t: t, store: store}
	at, err := time.Parse(time.DateOnly, date)
	must.NoError(t, err)
	s.offset.Store(int64(time.Until(at.Add(12 * time.Hour))))
	for _, p := range prepare {
		p(s)
	}
	nightly, err := cron.Parse("0 3 * * *", "")
	must.NoError(t, err)
	s.Scheduler = New(Options{Source: s, Target: s, Schedule: nightly, Keep: Keep{Last: 1, Days: 3}, Logger: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	s.stop = func() { cancel(); running.Wait() }
	t.Cleanup(s.stop)
	synctest.Wait()
	return s
}

func (s *server) IsLeader() bool                          { return !s.follows.Load() }
func (s *server) Now() time.Time                          { return time.Now().Add(time.Duration(s.offset.Load())) }
func (s *server) ClockLeap() time.Duration                { return time.Duration(s.leap.Load()) }
func (s *server) StoreID(context.Context) (string, error) { return s.store, nil }

func (s *server) Stage(ctx context.Context, send func(backup.Manifest, int64, func(io.Writer) error) error) error {
	if s.staged.Add(1); s.damagesData.Load() {
		return errors.New("the data is damaged")
	}
	m := backup.Manifest{CreatedAt: s.Now(), StoreID: s.store}
	<-time.After(time.Duration(s.takes.Load()))
	return send(m, 4, func(w io.Writer) error {
		archive, err := backup.NewWriter(w, m)
		if s.hangs.Load() {
			<-ctx.Done()
			return ctx.Err()
		}
		return errors.Join(err, archive.Add("state/table", 4, strings.NewReader("rows")), archive.Close())
	})
}

func (s *server) open(ctx context.Context, name string) (io.ReadCloser, error) {
	if s.deniesReads.Load() {
		return nil, os.ErrPermission
	}
	if s.flipsByte.Load() {
		stored, err := os.ReadFile(s.Locate(name))
		return io.NopCloser(strings.NewReader(strings.Replace(string(stored), "rows", "raws", 1))), err
	}
	return s.Target.open(ctx, name)
}

func (s *server) remove(ctx context.Context, name string) error {
	if s.deniesDeletes.Load() {
		return os.ErrPermission
	}
	return s.Target.remove(ctx, name)
}

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// step moves the clock, and lets the scheduler notice.
func (s *server) step(d time.Duration) {
	s.offset.Add(int64(d))
	pass(pollInterval)
}

func (s *server) passDays(n int) {
	for range n {
		s.step(day)
	}
}

// expect compares the dates of the store's backups, oldest number first. An unchecked one has a "?".
func (s *server) expect(want string) {
	s.t.Helper()
	series, err := readSeries(s.t.Context(), s, storePrefix+s.store)
	must.NoError(s.t, err)
	got, files := "", 0
	for _, e := range series.entries {
		date := e.time.Format("06-01-02")
		if files += 2; !e.checked {
			date, files = date+"?", files-1
		}
		got = date + " " + got
	}
	must.Equal(s.t, "the backups", strings.TrimSpace(got), want)
	all, _ := os.ReadDir(s.Locate(series.folder)) // it may not exist
	must.Equal(s.t, "the number of files", len(all), files)
}

func (s *server) metrics() string {
	var page strings.Builder
	s.WriteMetrics(&page)
	return page.String()
}

func (s *server) expectMetrics(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		if !strings.Contains(s.metrics(), line+"\n") {
			s.t.Errorf("no %q in\n%s", line, s.metrics())
		}
	}
}

// withThreeBackups runs test with a server that has the backups of 1 to 3 March 2027.
func withThreeBackups(t *testing.T, test func(t *testing.T, s *server, dir string)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "not", "yet")
		s := startServer(t, dir, "a", "2027-03-01")
		s.passDays(2)
		s.expect("27-03-01 27-03-02 27-03-03")
		test(t, s, dir)
	})
}

func TestSchedulerFollowsItsScheduleThroughRestarts(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, dir string) {
		s.step(15*time.Hour - time.Minute)
		s.expect("27-03-01 27-03-02 27-03-03")
		s.expectMetrics("harepost_backup_age_seconds 53941", "harepost_backup_overdue_seconds 0", `{result="succeeded"} 3`, `{result="failed"} 0`)
		pass(time.Minute)
		s.expect("27-03-02 27-03-03 27-03-04")
		s.stop()

		s = startServer(t, dir, "a", "2027-03-04")
		st := s.Status()
		must.Equal(t, "after a restart", []any{s.staged.Load(), filepath.Base(st.Last.Location), st.NextAt.Format(time.RFC3339)},
			[]any{int64(0), "harepost-000004-20270304T030000Z.tar", "2027-03-05T03:00:00Z"})
		s.stop()
		startServer(t, dir, "a", "2027-03-05").expect("27-03-03 27-03-04 27-03-05")
	})
}

// expectCondition checks the only condition of the backups, or for nil that they have none.
func (s *server) expectCondition(kind *condition.Kind, cause string) {
	s.t.Helper()
	b := condition.NewBoard(condition.Options{Now: s.Now, Term: func() uint64 { return 1 }})
	b.Register("backups", condition.Server, s.ReportConditions)
	got := b.Watch().Conditions
	if kind == nil && len(got) > 0 || kind != nil && (len(got) != 1 || got[0].Kind != kind || !strings.Contains(got[0].Cause, cause)) {
		s.t.Errorf("the conditions are %+v, want %v with %q", got, kind, cause)
	}
}

func TestFailedBackupDeletesNothingAndIsRetried(t *testing.T) {
	for name, c := range map[string]struct {
		fault     func(*server) *atomic.Bool
		error     string
		meanwhile string
		staged    int64
	}{
		"damaged data":   {func(s *server) *atomic.Bool { return &s.damagesData }, "the data is damaged", "", 6},
		"damaged copy":   {func(s *server) *atomic.Bool { return &s.flipsByte }, "does not match its checksum", "", 6},
		"no read access": {func(s *server) *atomic.Bool { return &s.deniesReads }, "permission denied", " 27-03-04?", 1},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, s *server, _ string) {
				c.fault(s).Store(true)
				s.passDays(1)
				pass(time.Hour) // tries after 0, 1, 3, 7, 15 and 31 minutes
				s.expect("27-03-01 27-03-02 27-03-03" + c.meanwhile)
				s.expectMetrics(`{result="failed"} 6`, "harepost_backup_overdue_seconds 36003", "harepost_backup_age_seconds 90001")
				st := s.Status()
				must.Equal(t, "copies, and the wait for the retry", []any{s.staged.Load() - 3, st.NextAt.Sub(s.Now())}, []any{c.staged, time.Minute})
				if !strings.Contains(st.Error, c.error) {
					t.Errorf("the error is %q, want %q", st.Error, c.error)
				}
				s.expectCondition(condition.BackupOverdue, c.error)
				c.fault(s).Store(false)
				pass(time.Minute)
				s.expectCondition(nil, "")
				s.expect("27-03-02 27-03-03 27-03-04")
				must.Equal(t, "the error and the delay after a success", []any{s.Status().Error, s.Status().Overdue}, []any{"", int64(0)})
			})
		})
	}
}

func TestFailedDeletionIsReportedAndMadeUpFor(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.deniesDeletes.Store(true)
		s.passDays(1)
		s.expect("27-03-01 27-03-02 27-03-03 27-03-04")
		s.expectMetrics(`{result="failed"} 0`, "harepost_backup_overdue_seconds 0", "harepost_backup_deletion_blocked 1")
		must.Equal(t, "the error names the backup", strings.Contains(s.Status().Error, "harepost-000001-"), true)
		s.expectCondition(condition.BackupFailing, "harepost-000001-")
		s.deniesDeletes.Store(false)
		s.passDays(1)
		s.expectCondition(nil, "")
		s.expect("27-03-03 27-03-04 27-03-05")
	})
}

func TestServerOnAnEmptyDiskLeavesTheOldStoreAlone(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, old *server, dir string) {
		old.stop()
		s := startServer(t, dir, "b", "2027-03-03")
		s.passDays(40)
		s.expect("27-04-10 27-04-11 27-04-12")
		old.expect("27-03-01 27-03-02 27-03-03")
		must.Equal(t, "the other stores that each has seen", []int{old.Status().OtherStores, s.Status().OtherStores}, []int{0, 1})

		_, err := Find(t.Context(), dir)
		if err == nil || !strings.Contains(err.Error(), "store-a  3 backups; the newest is of 2027-03-03") || !strings.Contains(err.Error(), "store-b") {
			t.Errorf("two stores: %v", err)
		}
		found, err := Find(t.Context(), filepath.Join(dir, "store-a"))
		must.NoError(t, err)
		must.Equal(t, "the choice", []string{filepath.Base(found.Location)[:15], filepath.Base(found.Previous)[:15]}, []string{"harepost-000003", "harepost-000002"})
	})
}

func TestNothingIsDeletedAfterAClockLeap(t *testing.T) {
	const before, years = "27-03-01 27-03-02 27-03-03", 3653 * day
	t.Run("doubted", func(t *testing.T) {
		withThreeBackups(t, func(_ *testing.T, s *server, _ string) {
			s.leap.Store(int64(day))
			s.step(day)
			s.expect(before + " 27-03-04")
		})
	})
	t.Run("ahead, and corrected", func(t *testing.T) {
		withThreeBackups(t, func(t *testing.T, s *server, dir string) {
			s.step(years)
			s.expect(before + " 37-03-03")
			s.step(-years)
			s.expect(before + " 37-03-03 27-03-03")
			found, err := Find(t.Context(), dir)
			must.NoError(t, err)
			must.Equal(t, "the newest", filepath.Base(found.Location)[:24], "harepost-000005-20270303")
			s.passDays(1)
			s.expect("27-03-02 37-03-03 27-03-03 27-03-04")
		})
	})
	t.Run("behind, for days", func(t *testing.T) {
		withThreeBackups(t, func(_ *testing.T, s *server, _ string) {
			s.step(-years)
			s.passDays(3)
			s.expect(before + " 17-03-03 17-03-04 17-03-05")
		})
	})
	t.Run("ahead at the start", func(t *testing.T) {
		withThreeBackups(t, func(t *testing.T, s *server, dir string) {
			s.stop()
			startServer(t, dir, "a", "2027-03-06").expect(before + " 27-03-06")
		})
	})
}

func TestOnlyTheLeaderBacksUpAndItsSuccessorContinues(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, first *server, dir string) {
		second := startServer(t, dir, "a", "2027-03-04", func(s *server) { s.follows.Store(true) })
		first.hangs.Store(true)
		first.passDays(1)
		must.Equal(t, "running, and the follower's copies", []any{first.Status().Running, second.staged.Load()}, []any{true, int64(0)})
		must.Equal(t, "the follower has gauges", strings.Contains(second.metrics(), "harepost_backup_"), false)

		first.follows.Store(true)
		pass(pollInterval)
		first.expect("27-03-01 27-03-02 27-03-03")
		first.expectMetrics(`{result="failed"} 0`)
		must.NoError(t, os.WriteFile(filepath.Join(dir, "store-a", unfinishedPrefix+"of-a-crash"), nil, 0o600))
		second.follows.Store(false)
		pass(pollInterval)
		second.expect("27-03-02 27-03-03 27-03-04")
	})
}

func TestFindPrefersTheNewestCheckedBackup(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, dir string) {
		s.deniesReads.Store(true)
		s.passDays(1)
		found, err := Find(t.Context(), dir)
		must.NoError(t, err)
		must.Equal(t, "the choice", []string{filepath.Base(found.Location)[:15], filepath.Base(found.Unchecked)[:15]}, []string{"harepost-000003", "harepost-000004"})
		_, err = Find(t.Context(), t.TempDir())
		must.Equal(t, "an empty directory has none", errors.Is(err, ErrNone), true)
	})
}

func TestServersThatShareAStoreBothBackUpAndDeleteNothing(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, original *server, dir string) {
		restored := startServer(t, dir, "a", "2027-03-03")
		restored.passDays(1)
		restored.expect("27-03-02 27-03-03 27-03-04")

		const all = "27-03-02 27-03-03 27-03-04 27-03-04 27-03-05 27-03-05"
		original.passDays(1)
		restored.passDays(1)
		original.passDays(1)
		original.expect(all)
		for _, s := range []*server{original, restored} {
			s.expectMetrics("harepost_backup_deletion_blocked 1", "harepost_backup_overdue_seconds 0")
			if got := s.Status().Error; !strings.Contains(got, "another server with a copy of this data") {
				t.Errorf("the error is %q", got)
			}
		}
		must.Equal(t, "the original's last backup", filepath.Base(original.Status().Last.Location)[:15], "harepost-000007")

		restored.stop()
		original.passDays(1)
		original.expect("27-03-04 27-03-05 27-03-06")
		original.expectMetrics("harepost_backup_deletion_blocked 0")
	})
}

func TestBackupThatAnotherServerHasReplacedIsNoticed(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		must.NoError(t, os.WriteFile(s.Status().Last.Location, []byte("of the same second"), 0o600))
		s.passDays(1)
		s.expect("27-03-01 27-03-02 27-03-03 27-03-04")
		s.expectMetrics("harepost_backup_deletion_blocked 1")
	})
}

// expectRequest compares the status of the latest request, and the number of backups that have begun.
func (s *server) expectRequest(want request, staged int64) {
	s.t.Helper()
	st := s.Status()
	must.Equal(s.t, "the request, whether it runs, and the backups begun", []any{st.Request, st.Running, s.staged.Load()}, []any{want, want == requestRunning, staged})
}

func TestRequestIsRefusedWhileABackupRuns(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.takes.Store(int64(time.Minute))
		must.Equal(t, "two requests", []bool{s.Request(), s.Request()}, []bool{true, false})
		s.expectRequest(requestRunning, 3)
		pass(10 * time.Second)
		must.Equal(t, "a request during the backup", s.Request(), false)
		pass(time.Hour)
		s.expectRequest(requestSucceeded, 4)
		s.expect("27-03-01 27-03-02 27-03-03 27-03-03") // the day's scheduled backup stays
		must.Equal(t, "the next backup", s.Status().NextAt.Format(time.RFC3339), "2027-03-04T03:00:00Z")
	})
}

func TestRequestedBackupIsRetriedAndEndsTheRetryDelay(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.deniesReads.Store(true)
		s.Request()
		pass(time.Hour)
		s.expectRequest(requestFailed, 4)
		s.expectMetrics(`{result="failed"} 6`, "harepost_backup_overdue_seconds 0")
		s.deniesReads.Store(false)
		s.Request()
		pass(pollInterval)
		s.expectRequest(requestSucceeded, 5) // the first copy is an hour old
		must.Equal(t, "the error", s.Status().Error, "")

		s.Request()
		s.follows.Store(true)
		pass(pollInterval)
		s.expectRequest("", 5)
	})
}
