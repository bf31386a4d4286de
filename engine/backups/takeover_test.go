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

// restart starts a stopped server again, and returns its modes at the start and after any check.
func (s *server) restart(prepare ...func(*server)) (*server, []lineage.Mode) {
	again := s.startBeside(s.disk, prepare...)
	first := again.Current().Mode
	pass(30 * time.Second)
	return again, []lineage.Mode{first, again.Current().Mode}
}

// A server that a restored one has replaced sends nothing when it returns. Any other server starts.
func TestReturningServerIsACopyOnlyIfItsSuccessorRuns(t *testing.T) {
	takeOver := func(lost *server) *server { return lost.startRestored(Want{}, lineage.Active) }
	startsAtOnce := []lineage.Mode{lineage.Active, lineage.Active}
	isReplaced := []lineage.Mode{lineage.CheckingSuccessor, lineage.Replaced}
	for name, c := range map[string]struct {
		meanwhile  func(lost *server)
		unreadable bool
		want       []lineage.Mode
	}{
		"nothing was restored": {func(*server) {}, false, startsAtOnce},
		"a successor runs":     {func(lost *server) { takeOver(lost) }, false, isReplaced},
		"its successor runs": {func(lost *server) {
			second := takeOver(lost)
			second.stop()
			takeOver(second)
		}, false, isReplaced},
		"the successor has just stopped": {func(lost *server) { takeOver(lost).stop() }, false, []lineage.Mode{lineage.CheckingSuccessor, lineage.Active}},
		"the successor has long stopped": {func(lost *server) {
			takeOver(lost).stop()
			pass(10 * time.Minute)
		}, false, []lineage.Mode{lineage.CheckingSuccessor, lineage.Active}},
		"the successor has stopped, and the server has run since": {func(lost *server) {
			takeOver(lost).stop()
			back, _ := lost.restart()
			back.stop()
		}, false, startsAtOnce},
		"its own clock is a day ahead": {func(lost *server) {
			takeOver(lost)
			lost.offset.Add(int64(day))
		}, false, isReplaced},
		"the target is unreadable": {func(lost *server) { takeOver(lost) }, true, startsAtOnce},
		"a drill was activated": {func(lost *server) {
			d, _ := lost.restore(Want{})
			drill := lost.startBeside(d)
			_, _ = drill.Activate(t.Context())
			pass(time.Minute)
		}, false, startsAtOnce},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, lost *server, _ string) {
				lost.stop()
				c.meanwhile(lost)
				_, modes := lost.restart(func(s *server) { s.isDown.Store(c.unreadable) })
				must.Equal(t, "the modes", modes, c.want)
			})
		})
	}
}

func TestReplacedServerThatIsActivatedReportsTheOtherAndStartsAgain(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, lost *server, _ string) {
		lost.stop()
		successor := lost.startRestored(Want{}, lineage.Active)
		pass(time.Hour)
		back, _ := lost.restart()
		pass(5 * time.Minute)
		successor.expectCondition(nil, "")

		_, _ = back.Activate(t.Context())
		pass(80 * time.Second)
		back.expectCondition(condition.TwoServersActive, successor.Current().ID)
		successor.expectCondition(condition.TwoServersActive, "timeline first")

		back.stop()
		back, modes := back.restart()
		must.Equal(t, "the modes after it has run beside its successor", modes, []lineage.Mode{lineage.Active, lineage.Active})
		pass(time.Hour)
		successor.stop()
		pass(2 * time.Minute)
		back.expectCondition(nil, "")
	})
}

// A restored server does not become active without data that its original has shipped, unless the operator chose so.
func TestMovedServerWaitsIfItsOriginalHasNewerData(t *testing.T) {
	for name, c := range map[string]struct {
		isEarlier, isUnreadable, shipsNoLog bool
		between                             func(original *server)
		want                                lineage.Mode
	}{
		"idle":     {between: func(*server) {}, want: lineage.Active},
		"accepted": {between: func(s *server) { s.commit("b") }, want: lineage.OriginalAhead},
		"upkeep": {between: func(s *server) {
			s.locked(func() { s.commands = append(s.commands, " upkeep") })
		}, want: lineage.Active},
		"only in a backup": {shipsNoLog: true, between: func(s *server) {
			s.commit("b")
			s.Request(requester)
			pass(time.Minute)
		}, want: lineage.OriginalAhead},
		"an earlier time was chosen": {isEarlier: true, between: func(s *server) { s.commit("b") }, want: lineage.Active},
		"after an unreadable target": {isUnreadable: true, between: func(s *server) { s.commit("b") }, want: lineage.OriginalAhead},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, original *server, _ string) {
				original.ship("a")
				if c.shipsNoLog {
					original.stop()
					original, _ = original.restart(func(s *server) { s.options.LogInterval = 0 })
				}
				var want Want
				if c.isEarlier {
					want.Before = original.Now()
				}
				d, _ := original.restore(want)
				c.between(original)
				original.stop()
				if c.isUnreadable {
					blind := original.startBeside(d, func(s *server) { s.isDown.Store(true) })
					pass(time.Minute)
					blind.stop()
				}
				moved := original.startBeside(d)
				pass(30 * time.Second)
				must.Equal(t, "the mode", moved.Current().Mode, c.want)
			})
		})
	}
}

func TestEmptyServerNamesTheStoreToRestore(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, old *server, dir string) {
		old.isEmpty.Store(true)
		old.expectCondition(nil, "")
		old.stop()
		s := startServer(t, dir, "b", "2027-03-03", func(s *server) {
			s.isEmpty.Store(true)
			s.options.DataDir = "/no/such/data"
		})
		s.passDays(1)
		s.expect("")
		got := s.conditions()[0]
		must.Equal(t, "the condition", []any{got.Kind, got.Command},
			[]any{condition.RestoreNeeded, "harepost restore --replace " + filepath.Join(dir, "store-a") + " /no/such/data"})
		s.isEmpty.Store(false)
		pass(time.Minute)
		s.expect("27-03-04")
		for _, c := range s.conditions() {
			must.Equal(t, c.Kind.Name+" is a notice", c.Kind.Severity, condition.Notice)
		}
	})
}

func TestRequestedBackupsKeepTheReachOfTheLog(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.ship("a")
		yesterday := s.Now()
		s.ship("b")
		s.Request(requester)
		pass(time.Minute)
		s.passDays(1)
		s.ship("c")
		beforePurge := s.Now()
		for _, word := range []string{"delivery.purged", "d", "e"} {
			s.ship(word)
			s.Request(requester)
			pass(time.Minute)
		}
		must.Equal(t, "the gap before the purge", s.expectRestore(Want{Before: beforePurge}, "a b c").Gap, "")
		must.Equal(t, "the gap on the day before", s.expectRestore(Want{Before: yesterday}, "a").Gap, "")
	})
}

func TestDeletedLastBackupIsReportedAndReplaced(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		deleted := s.Status().Last.Location
		must.NoError(t, os.Remove(deleted))
		pass(time.Minute)
		s.expectCondition(condition.BackupsVanished, deleted)
		_, err := os.Stat(s.Status().Last.Location)
		must.NoError(t, err)
		must.Equal(t, "the backups that were made", s.staged.Load(), 4)
	})
}

func TestLogOfAnAbandonedHistoryIsNotReplayedOntoABackupOfRelease030(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, upgraded *server, _ string) {
		beforeUpgrade := upgraded.clone()
		upgraded.ship("a", "key.revoked", "c")
		upgraded.stop()

		// Release 0.3.0 knows no log and no heartbeats, so its stand-in must not find any.
		must.NoError(t, os.RemoveAll(upgraded.Locate("store-a/alive")))
		logs := upgraded.Locate("store-a/log")
		must.NoError(t, os.Rename(logs, logs+".hidden"))
		older := upgraded.startBeside(beforeUpgrade, func(s *server) { s.version, s.options.LogInterval, s.options.Keep.Logs = "0.3.0", 0, 9 })
		older.commit("x")
		older.Request(requester)
		pass(time.Minute)
		older.stop()
		must.NoError(t, os.Rename(logs+".hidden", logs))

		l := older.expectRestore(Want{}, "x")
		must.Equal(t, "the reason, the undone revocations, and a loss", []any{strings.Contains(l.Gap, "after a downgrade"), len(l.Later), l.IsIncomplete}, []any{true, 0, false})
	})
}

func TestRestoreOfAnEndedLineageClaimsNoTimeOfTheAbandonedEntries(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, first *server, _ string) {
		began := first.Now()
		first.ship("a", "b", "c")
		first.stop()
		second := first.startRestored(Want{Before: began.Add(2 * time.Second)}, lineage.Active, func(s *server) { s.hangs.Store(true) })
		second.stop()
		for _, p := range second.parts() { // one part remains, so that the lineage has data
			must.NoError(t, os.Truncate(second.Locate(p.name), 0))
		}
		l := second.expectRestore(Want{Lineage: second.Current().ID}, "a")
		must.Equal(t, "the data ends before b", l.Until.Before(began.Add(2*time.Second)), true)
	})
}

func TestGapAtTheStartOfALineageLeavesTheDataThatItWasRestoredWith(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, first *server, _ string) {
		began := first.Now()
		first.ship("a", "b", "c")
		first.stop()
		second := first.startRestored(Want{Before: began.Add(2 * time.Second)}, lineage.Active, func(s *server) { s.hangs.Store(true) })
		second.ship("d")
		second.ship("e")
		second.stop()
		must.NoError(t, os.Remove(second.Locate(second.parts()[0].name)))
		l := second.expectRestore(Want{Lineage: second.Current().ID}, "a")
		upToGap := second.expectRestore(Want{Lineage: second.Current().ID, Before: l.WholeBefore()}, "a")
		must.Equal(t, "incomplete without a time, and up to the gap", []bool{l.IsIncomplete, upToGap.IsIncomplete}, []bool{true, false})
	})
}

func TestIdleServerListsLessThanTwoThousandTimesADay(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, first *server, _ string) {
		first.stop()
		s := first.startRestored(Want{}, lineage.Active)
		s.passDays(2)
		pass(5 * time.Minute)
		s.expectCondition(condition.LineageOutlived, "first") // which the server keeps watching
		start := s.listings.Load()
		pass(2 * time.Hour)
		// start includes a restore and three backups.
		if perDay := start + 12*(s.listings.Load()-start); perDay >= 2000 {
			t.Errorf("%d listings in a day", perDay)
		}
		beats, _ := readBeats(t.Context(), s, "store-a")
		must.Equal(t, "the server's heartbeats", len(beatsOf(beats, s.Current().ID)), 1)
	})
}

func TestEmptyNodeThatFoundsAloneIsNotToldToRestore(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, old *server, dir string) {
		old.stop()
		s := startServer(t, dir, "b", "2027-03-03", func(s *server) {
			s.isEmpty.Store(true)
			s.options.FoundsAlone = true
		})
		s.passDays(1)
		got := s.conditions()[0]
		must.Equal(t, "the condition", []any{got.Kind, got.Command, strings.Contains(got.Advice, "do not restore")}, []any{condition.RestoreNeeded, "", true})
	})
}
