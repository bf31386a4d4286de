package backups

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/must"
)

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
		s = startServer(t, dir, "a", "2027-03-05")
		s.expect("27-03-02 27-03-03 27-03-04 27-03-05") // the earlier writer may still run
		pass(silenceTime)
		s.expect("27-03-03 27-03-04 27-03-05")
	})
}

// A backup is deleted only after a newer one has been read back.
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

// A backup is deleted only by its own store.
func TestServerOnAnEmptyDiskLeavesTheOldStoreAlone(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, old *server, dir string) {
		old.stop()
		s := startServer(t, dir, "b", "2027-03-03")
		s.passDays(40)
		s.expect("27-04-10 27-04-11 27-04-12")
		old.expect("27-03-01 27-03-02 27-03-03")
		must.Equal(t, "the other stores that each has seen", []int{old.Status().OtherStores, s.Status().OtherStores}, []int{0, 1})

		_, err := Find(t.Context(), dir, Want{})
		if err == nil || !strings.Contains(err.Error(), "store-a  3 backups; the newest is of 2027-03-03") || !strings.Contains(err.Error(), "store-b") {
			t.Errorf("two stores: %v", err)
		}
		found, err := Find(t.Context(), filepath.Join(dir, "store-a"), Want{})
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
			found, err := Find(t.Context(), dir, Want{})
			must.NoError(t, err)
			must.Equal(t, "the newest", filepath.Base(found.Location)[:24], "harepost-000005-20270303")
			s.passDays(1)
			s.expect("27-03-02 27-03-03 37-03-03 27-03-03 27-03-04")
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
		must.Equal(t, "the follower has gauges", strings.Contains(second.metrics(), "_seconds"), false)

		first.follows.Store(true)
		pass(pollInterval)
		first.expect("27-03-01 27-03-02 27-03-03")
		first.expectMetrics(`{result="failed"} 0`)
		must.NoError(t, os.WriteFile(filepath.Join(dir, "store-a", unfinishedPrefix+"of-a-crash"), nil, 0o600))
		second.follows.Store(false)
		pass(pollInterval + silenceTime)
		second.expect("27-03-02 27-03-03 27-03-04")
	})
}

func TestFindPrefersTheNewestCheckedBackup(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, dir string) {
		s.deniesReads.Store(true)
		s.passDays(1)
		found, err := Find(t.Context(), dir, Want{})
		must.NoError(t, err)
		must.Equal(t, "the choice", []string{filepath.Base(found.Location)[:15], filepath.Base(found.Unchecked)[:15]}, []string{"harepost-000003", "harepost-000004"})
		_, err = Find(t.Context(), t.TempDir(), Want{})
		must.Equal(t, "an empty directory has none", errors.Is(err, ErrNone), true)
	})
}

func TestBackupThatAnotherServerHasReplacedIsNoticed(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		must.NoError(t, os.WriteFile(s.Status().Last.Location, []byte("of the same second"), 0o600))
		s.passDays(1)
		s.expectIn(firstID, threeBackups)
		s.expect("27-03-04")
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
		must.Equal(t, "two requests", []bool{s.Request(requester), s.Request(requester)}, []bool{true, false})
		s.expectRequest(requestRunning, 3)
		pass(10 * time.Second)
		must.Equal(t, "a request during the backup", s.Request(requester), false)
		pass(time.Hour)
		s.expectRequest(requestSucceeded, 4)
		s.expect("27-03-01 27-03-02 27-03-03 27-03-03") // the day's scheduled backup stays
		must.Equal(t, "the next backup", s.Status().NextAt.Format(time.RFC3339), "2027-03-04T03:00:00Z")
		must.Equal(t, "who has made it", s.stagedFor.Load().Name, requester.Name)
		pass(24 * time.Hour)
		must.Equal(t, "who has made the next", s.stagedFor.Load().Name, "scheduled backup")
	})
}

func TestRequestedBackupIsRetriedAndEndsTheRetryDelay(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.deniesReads.Store(true)
		s.Request(requester)
		pass(time.Hour)
		s.expectRequest(requestFailed, 4)
		s.expectMetrics(`{result="failed"} 6`, "harepost_backup_overdue_seconds 0")
		s.deniesReads.Store(false)
		s.Request(requester)
		pass(pollInterval)
		s.expectRequest(requestSucceeded, 5) // the first copy is an hour old
		must.Equal(t, "the error", s.Status().Error, "")

		s.Request(requester)
		s.follows.Store(true)
		pass(pollInterval)
		s.expectRequest("", 5)
	})
}

func TestLongBackupIsOverdueOnlyWithoutProgress(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.writeTakes.Store(int64(20 * time.Minute))
		s.step(15 * time.Hour)
		pass(maxDelay + 10*time.Minute)
		must.Equal(t, "it runs", s.Status().Running, true)
		s.expectCondition(nil, "")
		for s.Status().Running {
			pass(20 * time.Minute)
		}
		s.expect("27-03-02 27-03-03 27-03-04")

		s.writeTakes.Store(0)
		s.hangs.Store(true)
		s.step(s.Status().NextAt.Sub(s.Now()))
		pass(maxDelay + time.Minute)
		s.expectCondition(condition.BackupOverdue, "has not finished")

		s.step(day) // a restart is no progress
		s.stop()
		s.startBeside(s.disk, func(s *server) { s.hangs.Store(true) }).expectCondition(condition.BackupOverdue, "has not finished")
	})
}
