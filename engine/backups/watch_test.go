package backups

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// watchPass is the longest time in which watchLog finds a gap in a short log.
const watchPass = 3*watchInterval + 2*pollInterval

func TestVanishedPartIsReportedAndReplacedOnceADay(t *testing.T) {
	for name, lost := range map[string]int{"the first": 0, "a middle one": 1, "the last": 2} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, s *server, _ string) {
				var parts []string
				for _, word := range []string{"a", "b", "c"} {
					s.ship(word)
					parts = append(parts, s.lastPart())
				}
				must.NoError(t, os.Remove(parts[lost]))
				pass(watchPass)
				s.expectCondition(condition.BackupsVanished, "store-a/log has lost its part")
				must.Equal(t, "the gap, and the backups", []any{s.expectRestore(Want{}, "a b c").Gap, s.staged.Load()}, []any{"", int64(4)})

				s.ship("d")
				whole := s.Now()
				s.ship("e")
				second := s.lastPart()
				s.ship("f")
				must.NoError(t, os.Remove(second))
				pass(time.Hour)
				got := s.conditions()
				must.Equal(t, "the conditions, and the backups", []any{got[0].Kind, got[1].Kind, s.staged.Load()},
					[]any{condition.LogBehind, condition.BackupsVanished, int64(4)})
				if until := s.Status().Log.WholeUntil; until.After(whole) || whole.Sub(until) > 10*time.Second {
					t.Errorf("the log is said to be whole until %s, want %s", until, whole)
				}
				s.passDays(1)
				pass(time.Minute)
				s.expectCondition(nil, "")
				must.Equal(t, "the gap after the night", s.expectRestore(Want{}, "a b c d e f").Gap, "")
			})
		})
	}
}

func TestPartThatVanishedBeforeAStartIsReported(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.ship("a")
		lost := s.lastPart()
		s.ship("b")
		s.stop()
		must.NoError(t, os.Remove(lost))
		s, _ = s.restart()
		s.expectCondition(condition.BackupsVanished, "A newer full backup has the data")
		must.Equal(t, "the gap", s.expectRestore(Want{}, "a b").Gap, "")
	})
}

func TestPartThatOnlyAListingSkipsIsNoGap(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.ship("a")
		skipped := filepath.Base(s.lastPart())
		s.ship("b")
		s.hidden.Store(skipped)
		pass(2 * watchPass)
		s.expectCondition(nil, "")
		must.Equal(t, "what is yet to be skipped, and the backups", []any{s.hidden.Load(), s.staged.Load()}, []any{"", int64(3)})
	})
}

// addParts commits count entries on a stopped server, and gives each an empty file as its part.
func (s *server) addParts(count int) (files []string) {
	for range count {
		after := point{s.Committed(), s.Sum(s.Committed())}
		s.commands = append(s.commands, " upkeep")
		name := fmt.Sprintf("store-a/log/%s-%s-%s-7b6a5f40-1.zst", after, point{after.index + 1, s.Sum(after.index + 1)}, s.Now().UTC().Format(timeLayout))
		files = append(files, s.Locate(name))
		must.NoError(s.t, os.WriteFile(s.Locate(name), nil, 0o600))
	}
	return files
}

func TestLongLogIsListedFromItsBackupAPageAMinute(t *testing.T) {
	harnesstest.Long(t)
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		const old, recent = bulkFiles + 1000, 3500
		s.stop()
		s.addParts(old)
		s = s.startBeside(s.disk)
		s.Request(requester)
		pass(time.Minute)
		s.stop()
		files := s.addParts(recent)

		s = s.startBeside(s.disk)
		if n := s.listed.Load(); n < recent || n > recent+pageFiles+200 { // with the first page of the watch
			t.Errorf("the start has listed %d files, of which %d follow the backup", n, recent)
		}
		must.NoError(t, os.Remove(files[recent-10]))
		pass(2*watchInterval + pollInterval)
		s.expectCondition(nil, "")
		pass(watchInterval + 5*pollInterval)
		s.expectCondition(condition.BackupsVanished, "has lost its part")

		s.passDays(2)
		must.Equal(t, "the parts that are left", len(s.parts()), 1)
	})
}

func TestWatchFindsThePartInWhichABackupLies(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.ship("a")
		s.stop()
		d, words := s.disk, strings.Repeat("x ", 2000)
		for range 2000 {
			d.commands = append(d.commands, s.Now().Format(time.RFC3339Nano)+" x")
		}
		s = s.startBeside(d, func(s *server) { s.options.LogInterval = 0 })
		s.Request(requester)
		s.commit(strings.Fields("y y")...) // the backup begins between the two
		s.stop()
		s = s.startBeside(d)
		pass(2 * watchPass)
		s.expectCondition(nil, "")
		must.Equal(t, "the gap, and the backups", []any{s.expectRestore(Want{}, "a "+words+"y y").Gap, s.staged.Load()}, []any{"", int64(0)})

		must.NoError(t, os.Remove(s.lastPart()))
		pass(watchPass)
		s.expectCondition(condition.BackupsVanished, "has lost its part")
	})
}
