package backups

import (
	"bytes"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/cron"
	"github.com/harepost/harepost/test/must"
)

// autoBackupBytes lets the log after a backup have about fifteen parts.
const autoBackupBytes = 4 << 20

var autoDefaults = Keep{Last: 3, Days: 7, Weeks: 4, Logs: 2, SkipsNights: true}

func isAuto(s *server) { s.options.Keep, s.padding = autoDefaults, autoBackupBytes }

// withAuto runs test with a server whose first backup is of Monday, 1 March 2027.
func withAuto(t *testing.T, test func(t *testing.T, s *server)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, startServer(t, t.TempDir(), "a", "2027-03-01", isAuto)) })
}

// stored returns the bytes in the target, and whether a full backup there has a word.
func (s *server) stored(word string) (total int64, hasWord bool) {
	must.NoError(s.t, filepath.WalkDir(s.dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(name)
		total, hasWord = total+int64(len(content)), hasWord || strings.HasSuffix(name, backupSuffix) && bytes.Contains(content, []byte(word))
		return err
	}))
	return total, hasWord
}

func TestAutoMakesWeeklyBackupsForFiveWeeks(t *testing.T) {
	const customer, erasedOn, failoverOn = "secret", 7, 17
	withAuto(t, func(t *testing.T, s *server) {
		s.ship(customer)
		words, uploaded, goneOn := []string{"erased"}, int64(0), 0
		for n := 1; n <= 35; n++ {
			s.passDays(1)
			s.expectCondition(nil, "")
			s.expectMetrics("harepost_backup_overdue_seconds 0", `{result="failed"} 0`)
			word := "a"
			if n == erasedOn { // just after a full backup, which is the worst case
				s.locked(func() { s.commands[1] = strings.Replace(s.commands[1], customer, "erased", 1) })
				word = "application.deleted"
			}
			s.ship(word)
			words = append(words, word)
			if n == failoverOn {
				s.follows.Store(true)
				uploaded += s.uploaded.Load()
				s = s.startBeside(s.disk, isAuto)
				st := s.Status()
				must.Equal(t, "the new leader's backups, and its next times", []any{s.staged.Load(), st.Overdue, st.NextAt.Format(time.RFC3339), st.NextBy.Format(time.RFC3339)},
					[]any{int64(0), int64(0), "2027-03-19T03:00:00Z", "2027-03-22T03:00:00Z"})
				pass(silenceTime)
			}
			if _, hasWord := s.stored(customer); hasWord {
				goneOn = n + 1
			}
		}
		s.expect("27-03-15 27-03-22 27-03-29 27-04-05")
		kept, _ := s.stored(customer)
		uploaded += s.uploaded.Load()
		t.Logf("uploaded %d bytes, kept %d, with backups of %d", uploaded, kept, autoBackupBytes)
		must.Equal(t, "the bytes uploaded and kept, in backups, and the days that erased data stayed",
			[]int{int(uploaded / autoBackupBytes), int(kept / autoBackupBytes), goneOn - erasedOn}, []int{6, 4, 28})
		must.Equal(t, "the days of log", int(s.Now().Sub(s.parts()[0].time)/day), 7)

		must.Equal(t, "the gap", s.expectRestore(Want{}, strings.Join(words, " ")).Gap, "")
		must.Equal(t, "the gap of an earlier time", s.expectRestore(Want{Before: s.Now().Add(-3*day + time.Hour)}, strings.Join(words[:len(words)-3], " ")).Gap, "")
	})
}

func TestAutoMakesABackupWhenTheLogDoesNotSuffice(t *testing.T) {
	for name, c := range map[string]struct {
		happen func(*server)
		kind   *condition.Kind
	}{
		"many parts": {func(s *server) {
			for range autoBackupBytes / 4 / requestWeight {
				s.ship("a")
			}
		}, nil},
		"a damaged part": {func(s *server) { must.NoError(s.t, flipByte(s.lastPart())) }, condition.BackupsVanished},
	} {
		t.Run(name, func(t *testing.T) {
			withAuto(t, func(t *testing.T, s *server) {
				s.ship("a")
				s.passDays(1)
				s.expect("27-03-01")
				c.happen(s)
				s.passDays(1)
				s.expect("27-03-01 27-03-03")
				s.expectCondition(c.kind, "")
				s.passDays(1)
				s.Request(requester)
				pass(pollInterval)
				s.expect("27-03-01 27-03-03 27-03-04")
			})
		})
	}
}

func TestAutoIsOverdueOnceItsSeventhNightFails(t *testing.T) {
	withAuto(t, func(t *testing.T, s *server) {
		s.damagesData.Store(true)
		s.passDays(6)
		s.expectCondition(nil, "")
		s.passDays(1)
		s.expectCondition(condition.BackupOverdue, "the data is damaged")
	})
}

// Heavy logs and requests move the night of the weekly backup, which must not keep one for longer.
func TestAutoKeepsNoBackupOverFourWeeks(t *testing.T) {
	nightly, err := cron.Parse("0 3 * * *", "")
	must.NoError(t, err)
	random, at := rand.New(rand.NewPCG(1, 2)), time.Date(2027, 3, 1, 3, 0, 5, 0, time.UTC)
	var kept []entry
	for n := range int64(1000) {
		at = at.Add(day * time.Duration(min(1+random.IntN(14), maxNights)))
		if len(kept) > 0 && at.Sub(kept[len(kept)-1].time) > 28*day {
			t.Fatalf("at %s the backups are %v", at, kept)
		}
		kept = slices.Insert(kept, 0, newEntry("", n, at))
		surplus := autoDefaults.surplus(kept, nightly)
		kept = slices.DeleteFunc(kept, func(e entry) bool { return slices.Contains(surplus, e) })
	}
	must.Equal(t, "the backups that a month's downtime displaces", len(autoDefaults.surplus([]entry{
		newEntry("", 4, at.Add(44*day)), newEntry("", 3, at.Add(14*day)), newEntry("", 2, at.Add(7*day)), newEntry("", 1, at),
	}, nightly)), 0)
}

func TestAutoKeepsNightlyBackupsAsTheDefaultDoes(t *testing.T) {
	nightly, err := cron.Parse("0 3 * * *", "")
	must.NoError(t, err)
	usual := autoDefaults
	usual.SkipsNights = false
	var kept []entry
	for n := range 60 {
		kept = slices.Insert(kept, 0, newEntry("", int64(n), time.Date(2027, 3, n, 3, 0, 5, 0, time.UTC)))
		surplus := usual.surplus(kept, nightly)
		must.Equal(t, "the surplus", autoDefaults.surplus(kept, nightly), surplus)
		kept = slices.DeleteFunc(kept, func(e entry) bool { return slices.Contains(surplus, e) })
	}
}

func TestLargeNightlyBackupsSuggestAuto(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.stop()
		must.NoError(t, os.Truncate(s.Locate("store-a/harepost-000003-20270303T120002Z.tar"), largeBackupBytes))
		weekly, err := cron.Parse("0 3 * * 0", "")
		must.NoError(t, err)
		for _, c := range []struct {
			prepare func(*server)
			kind    *condition.Kind
		}{{func(*server) {}, condition.BackupsLarge}, {isAuto, nil}, {func(s *server) { s.options.Schedule = weekly }, nil}} {
			s := s.startBeside(s.disk, c.prepare)
			s.expectCondition(c.kind, "10")
			s.stop()
		}
	})
}
