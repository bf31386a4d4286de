package backups

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/test/must"
)

const threeBackups = "27-03-01 27-03-02 27-03-03"

// startRestored starts a server on a restore, and waits for the end of its check.
func (s *server) startRestored(want Want, hold lineage.Mode, prepare ...func(*server)) *server {
	s.t.Helper()
	d, _ := s.restore(want)
	restored := s.startBeside(d, prepare...)
	pass(30 * time.Second)
	must.Equal(s.t, "the hold", restored.Current().Mode, hold)
	return restored
}

func (s *server) expectFork(choices ...string) {
	s.t.Helper()
	_, err := Find(s.t.Context(), s.dir, Want{})
	if err == nil || strings.Count(err.Error(), "--lineage") != len(choices) {
		s.t.Fatalf("want a fork of %v: %v", choices, err)
	}
	for _, id := range choices {
		must.Equal(s.t, "it lists "+id, strings.Contains(err.Error(), "--lineage "+idOf(id)), true)
	}
}

func TestRestoreFollowsALineOfDescent(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, first *server, dir string) {
		first.ship("a")
		beforeB := first.Now()
		first.ship("b")
		first.stop()
		second := first.startRestored(Want{}, lineage.Active, func(s *server) { s.hangs.Store(true) })
		second.ship("c")
		second.stop() // before its first backup

		third := second.startRestored(Want{}, lineage.Active)
		third.expect("27-03-03")
		third.ship("d")
		must.Equal(t, "the parent", third.Current().Parent, second.Current().ID)
		third.expectRestore(Want{}, "a b c d")
		third.expectRestore(Want{Before: beforeB}, "a")
		third.expectRestore(Want{Lineage: firstID}, "a b")
		third.expectIn(firstID, threeBackups)

		c, err := Find(t.Context(), filepath.Dir(third.Status().Last.Location), Want{})
		must.NoError(t, err)
		must.Equal(t, "the choice in a lineage's folder", c.Location, third.Status().Last.Location)
		_, err = Find(t.Context(), dir, Want{Lineage: "frist"})
		must.Equal(t, "a mistyped lineage", err != nil && strings.Contains(err.Error(), "--lineage first"), true)
	})
}

func TestGoingBackMakesAForkAndABackup(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, first *server, _ string) {
		first.ship("a")
		before := first.Now()
		first.ship("mistake")
		first.stop()
		second := first.startRestored(Want{Before: before}, lineage.Active)
		second.expect("27-03-03")
		second.ship("b")
		second.expectFork(firstID, second.Current().ID)
		second.expectRestore(Want{Lineage: second.Current().ID}, "a b")

		// A drill with the abandoned backups has a dead parent, but the original runs.
		first.startRestored(Want{Lineage: firstID}, lineage.OriginalAlive)
	})
}

// A restored or copied server deletes and overwrites nothing of its original.
func TestCopyBesideItsOriginalIsHeldAndThenWritesOnlyItsOwnLineage(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, original *server, dir string) {
		keepOne := func(s *server) { s.options.Keep = Keep{Last: 1, Logs: 1} }
		drill := original.startRestored(Want{}, lineage.OriginalAlive, keepOne)
		drill.passDays(2)
		drill.stop()
		drill = drill.startBeside(drill.disk, keepOne)
		pass(time.Minute)
		_, err := os.Stat(filepath.Join(dir, "store-a", lineagePrefix+drill.Current().ID))
		must.Equal(t, "a held copy's backups and folder", []any{drill.staged.Load(), os.IsNotExist(err)}, []any{int64(0), true})

		_, _ = drill.Activate(t.Context())
		drill.passDays(10)
		pass(beatInterval)
		drill.expect("27-03-15")
		original.expect(threeBackups)
		pass(2 * time.Minute)
		original.expectCondition(condition.TwoServersActive, drill.Current().ID)
		drill.expectCondition(condition.TwoServersActive, "timeline first")
		original.expectFork(firstID, drill.Current().ID)

		original.stop() // the copy does not hold the original's replacement
		original.startRestored(Want{Lineage: firstID}, lineage.Active)
	})
}

func TestServerThatCannotReadItsTargetIsHeldUntilItsNextStart(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, original *server, _ string) {
		original.stop()
		s := original.startRestored(Want{}, lineage.TargetUnreadable, func(s *server) { s.isDown.Store(true) })
		s.isDown.Store(false)
		pass(time.Hour)
		must.Equal(t, "the mode", s.Current().Mode, lineage.TargetUnreadable)
		s.stop()
		s = s.startBeside(s.disk)
		pass(30 * time.Second)
		s.expect("27-03-03")
	})
}

func TestTwoWritersBothMoveAndNeitherDeletes(t *testing.T) {
	for name, isBusy := range map[string]bool{"idle": false, "busy": true} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, original *server, _ string) {
				volume, words := original.clone(), "a"
				if isBusy {
					original.ship("before")
					words = "before a"
				}
				copied := original.startBeside(volume, func(s *server) { s.options.Keep = Keep{Last: 1, Logs: 1} })
				copied.Request(requester)
				original.commit("a")
				copied.commit("x")
				pass(2 * time.Minute)
				for s, words := range map[*server]string{original: words, copied: "x"} {
					got := s.conditions()
					must.Equal(t, "the conditions", []*condition.Kind{got[0].Kind, got[1].Kind}, []*condition.Kind{condition.TwoServersActive, condition.LineageSplit})
					s.expectRestore(Want{Lineage: s.Current().ID}, words)
				}
				former, _ := readSeries(t.Context(), original, "store-a")
				must.Equal(t, "the oldest backup of the former lineage", former.entries[len(former.entries)-1].number, 1)
				original.expectFork(firstID, original.Current().ID, copied.Current().ID)
			})
		})
	}
}

func TestVolumeThatHasGoneBackLeavesItsLineage(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		snapshot := s.clone()
		s.ship("a")
		s.stop()
		s.disk = snapshot
		s.commit("x", "y") // so only the checksum tells
		s = s.startBeside(snapshot)
		s.expectRestore(Want{Lineage: s.Current().ID}, "x y")
		s.expectRestore(Want{Lineage: firstID}, "a")
	})
}

func TestSecondWriterWithoutHeartbeatsStopsDeletionsInAMixedCluster(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, dir string) {
		s.locked(func() { s.isMixed = true })
		must.NoError(t, os.WriteFile(filepath.Join(dir, newEntry("store-a", 4, s.Now()).name), nil, 0o600))
		s.passDays(1)
		s.expect(threeBackups + " 27-03-03? 27-03-04")
		s.expectMetrics("harepost_backup_deletion_blocked 1")
		s.expectCondition(condition.BackupFailing, "no new backup timeline can begin")
		s.locked(func() { s.isMixed = false })
		s.passDays(1)
		s.expect("27-03-05")
	})
}

func TestLivingLineageIsNotOutlivedByABackupAfterItsLastHeartbeat(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, first *server, _ string) {
		d, _ := first.restore(Want{})
		d.lineage.Mode = lineage.Active
		pass(3 * time.Second)
		s := first.startBeside(d, func(s *server) { s.options.Keep.Days = 0 })
		pass(time.Minute)
		first.damagesData.Store(true) // so it has only heartbeats on that day
		first.step(day)
		pass(7 * time.Second) // until shortly after its next heartbeat
		s.step(day)
		for range 60 {
			pass(time.Second)
			s.expectCondition(condition.TwoServersActive, "")
		}
	})
}

func TestOutlivedLineageIsNamedUntilItIsDeleted(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, first *server, dir string) {
		first.stop()
		s := first.startRestored(Want{}, lineage.Active)
		s.passDays(1)
		s.expectCondition(nil, "")
		s.passDays(1)
		pass(5 * time.Second)
		s.expectCondition(condition.LineageOutlived, "harepost lineages delete "+filepath.Join(dir, "store-a")+" first")

		store, err := OpenStore(t.Context(), dir)
		must.NoError(t, err)
		_, err = store.Delete(t.Context(), s.Current().ID, false)
		must.Equal(t, "a live lineage is refused", err != nil && strings.Contains(err.Error(), "still writes"), true)
		_, err = store.Delete(t.Context(), firstID, false)
		must.NoError(t, err)
		pass(time.Minute)
		s.expectCondition(nil, "")
		s.expectIn(firstID, "")
		s.expectRestore(Want{}, "")

		store, err = OpenStore(t.Context(), dir)
		must.NoError(t, err)
		_, err = store.CheckDeletable(s.Current().ID)
		must.Equal(t, "the lineages, and the refusal of the last", []any{len(store.Lineages()), err != nil}, []any{1, true})
	})
}

func TestRestoreToATimeBeforeItsLineageBeganStatesTheTrueEnd(t *testing.T) {
	for name, isCopy := range map[string]bool{"took over": false, "activated later": true} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, first *server, _ string) {
				first.ship("a")
				branch := first.Now()
				d, _ := first.restore(Want{Before: branch})
				first.ship("b")
				wanted := first.Now()
				first.stop()
				if !isCopy {
					d, _ = first.restore(Want{Before: branch})
				}
				second := first.startBeside(d)
				pass(30 * time.Second)
				second.ship("c")

				l := second.expectRestore(Want{Lineage: second.Current().ID, Before: wanted}, "a")
				must.Equal(t, "the end, and whether the other timeline is named", []any{l.Until.Equal(d.lineage.DataUntil), strings.Contains(l.Gap, "--lineage first has the data")},
					[]any{true, true})
				must.Equal(t, "the gap there", second.expectRestore(Want{Lineage: firstID, Before: wanted}, "a b").Gap, "")
				must.Equal(t, "the gap at the branch", second.expectRestore(Want{Lineage: second.Current().ID, Before: l.Until.Add(time.Millisecond)}, "a").Gap, "")
				must.Equal(t, "the gap later", second.expectRestore(Want{Lineage: second.Current().ID, Before: second.Now()}, "a c").Gap, "")
			})
		})
	}
}
