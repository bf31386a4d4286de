package backups

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/test/must"
)

// ship commits commands, and waits until they are in one part.
func (s *server) ship(words ...string) {
	s.isDown.Store(true)
	s.commit(words...)
	s.isDown.Store(false)
	pass(5 * time.Second)
}

func (s *server) parts() []part {
	parts, err := readParts(s.t.Context(), s.Target, lineageFolder(storePrefix+s.store, idOf(s.Current().ID)))
	must.NoError(s.t, err)
	return parts
}

func (s *server) lastPart() string { return s.Locate(s.parts()[len(s.parts())-1].name) }

func TestLogIsShippedThroughRestartsAndOnlyWhileItGrows(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.commit("a", "b")
		pass(5 * time.Second)
		s.expectRestore(Want{}, "a b")
		before := s.parts()
		pass(10 * time.Minute)
		must.Equal(t, "the parts of an idle server", s.parts(), before)
		s.expectCondition(nil, "")

		s.commit("c")
		s.stop()
		s.expectRestore(Want{}, "a b c")
		s.commit("d")
		unfinished := s.Locate("store-a/log/" + unfinishedPrefix + "of-a-crash")
		must.NoError(t, os.WriteFile(unfinished, nil, 0o600))
		s = s.startBeside(s.disk)
		_, err := os.Stat(unfinished)
		must.Equal(t, "an unfinished part is removed", os.IsNotExist(err), true)
		must.Equal(t, "gap, backups and lineage after a restart", []any{s.expectRestore(Want{}, "a b c d").Gap, s.staged.Load(), s.Status().Lineage}, []any{"", int64(0), firstID})
	})
}

func TestUnmountedTargetIsReportedAndLeavesNoGap(t *testing.T) {
	for name, c := range map[string]struct {
		words string
		away  time.Duration
	}{"idle": {"", time.Minute}, "busy": {"b ", time.Minute}, "between two heartbeats": {"b ", 6 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, s *server, dir string) {
				s.ship("a")
				for s.Now().Second()%10 != 1 {
					pass(time.Second)
				}
				must.NoError(t, os.Rename(dir, dir+".disk"))
				s.commit(strings.Fields(c.words)...)
				pass(c.away)
				s.expectCondition(condition.BackupsVanished, "store-a")
				s.expectRestore(Want{}, strings.TrimSpace("a "+c.words))

				must.NoError(t, errors.Join(os.RemoveAll(dir), os.Rename(dir+".disk", dir)))
				s.commit("c")
				pass(time.Minute)
				s.expectCondition(nil, "")
				must.Equal(t, "the gap", s.expectRestore(Want{}, "a "+c.words+"c").Gap, "")
			})
		})
	}
}

func TestRestoreClaimsNoTimeAfterItsLastEntriesWereRead(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		const takes = 20 * time.Second
		s.readTakes.Store(int64(takes))
		s.commit("a")
		pass(takes / 2) // a read has it, and has not returned
		missedAt := s.Now()
		s.commit("b")
		s.readTakes.Store(int64(time.Minute))
		pass(takes)
		if until := s.expectRestore(Want{}, "a").Until; until.After(missedAt) {
			t.Errorf("the data is said to reach up to %s, but lacks an entry of %s", until, missedAt)
		}
		s.readTakes.Store(0)
		pass(time.Minute)
	})
}

func TestDeposedLeaderIsNoSecondWriter(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, first *server, _ string) {
		first.putTakes.Store(int64(40 * time.Second)) // its part, heartbeat and backup arrive late
		first.Request(requester)
		first.commit("a", "b", "c", "d", "e", "f", "g", "h", "i", "j")
		first.follows.Store(true)
		second := first.startBeside(first.disk)
		second.commit("k")
		pass(2 * time.Minute)
		second.ship("l")
		second.passDays(1)
		second.expectRestore(Want{Before: second.Now().Add(-time.Hour)}, "a b c d e f g h i j k l")
		must.Equal(t, "the lineage", second.Status().Lineage, firstID)
		second.expect("27-03-02 27-03-03 27-03-03 27-03-04") // the scheduled one of 3 March keeps its log
		beats, _ := readBeats(t.Context(), second, "store-a")
		must.Equal(t, "heartbeats", len(beats), 1)
	})
}

func TestFollowerKeepsWhatItsLeaderMayNotHaveShipped(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, leader *server, _ string) {
		for _, hold := range []lineage.Mode{lineage.Active, lineage.CheckingOriginal} {
			data := leader.clone()
			data.lineage.Mode = hold
			s := leader.startBeside(data, func(s *server) { s.follows.Store(true) })
			s.commit(strings.Fields(strings.Repeat("a ", 30))...)
			var from uint64
			s.locked(func() { from = s.keptFrom })
			if seconds := s.Committed() - from; from == 0 || seconds < 10 || seconds > 13 {
				t.Errorf("with the hold %q it keeps the entries from %d, of %d seconds", hold, from, seconds)
			}
		}
	})
}

// After an outage of its target, continuous backup continues, or begins anew with a full backup.
func TestOutageOfTheTargetIsReportedAndMadeUpFor(t *testing.T) {
	for name, isLong := range map[string]bool{"within the bound": false, "beyond it": true} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, s *server, _ string) {
				s.ship("a")
				s.isDown.Store(true)
				s.commit("b", "c")
				pass(time.Minute)
				s.expectCondition(nil, "")
				pass(10 * time.Second)
				s.expectCondition(condition.LogBehind, "the target is down")
				if isLong {
					s.locked(func() { s.dropped = 3 })
					s.takes.Store(int64(time.Minute))
				}
				pass(time.Hour)
				s.isDown.Store(false)
				s.commit("d")
				pass(10 * time.Second)
				if isLong {
					s.expectCondition(condition.LogBehind, "waits for a full backup")
					must.Equal(t, "a gap is named", strings.Contains(s.expectRestore(Want{}, "a").Gap, "lacks the entries after 2"), true)
					pass(time.Minute)
				}
				s.expectCondition(nil, "")
				must.Equal(t, "a gap, and a full backup", []any{s.expectRestore(Want{}, "a b c d").Gap, s.staged.Load() > 3}, []any{"", isLong})
			})
		})
	}
}

func TestRestoreStopsAtAMissingOrDamagedPart(t *testing.T) {
	for name, c := range map[string]struct {
		harm   func(file string) error
		isLast bool
		gap    string
	}{
		"missing":          {os.Remove, false, "lacks the entries after 2, although it should reach 4"},
		"missing last":     {os.Remove, true, "lacks the entries after 2, although it should reach 3"},
		"cut off":          {func(file string) error { return os.Truncate(file, 30) }, false, ".zst is damaged"},
		"empty":            {func(file string) error { return os.Truncate(file, 0) }, true, ".zst is damaged"},
		"one flipped byte": {flipByte, false, ".zst is damaged"},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, s *server, _ string) {
				s.ship("a")
				whole := s.Now()
				s.ship("b")
				harmed := s.lastPart()
				if !c.isLast {
					s.ship("key.revoked")
				}
				must.NoError(t, c.harm(harmed))
				pass(beatInterval)
				l := s.expectRestore(Want{}, "a")
				if !strings.Contains(l.Gap, c.gap) || l.Until.After(whole) || whole.Sub(l.Until) > 5*time.Second || (len(l.Later) == 0) != c.isLast {
					t.Errorf("the log ends at %s because %q, without %v", l.Until, l.Gap, l.Later)
				}
				isIncomplete := func(before time.Time) bool { return s.expectRestore(Want{Before: before}, "a").IsIncomplete }
				must.Equal(t, "incomplete without a time, with a later one, and up to the gap",
					[]bool{l.IsIncomplete, isIncomplete(s.Now()), isIncomplete(l.WholeBefore())}, []bool{true, true, false})
			})
		})
	}
}

func TestMissingLastPartIsALossAfterAStop(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.ship("a")
		s.ship("b")
		s.commit("c")
		s.stop()
		must.Equal(t, "incomplete with all parts", s.expectRestore(Want{}, "a b c").IsIncomplete, false)
		must.NoError(t, os.Remove(s.lastPart()))
		must.Equal(t, "incomplete without the last", s.expectRestore(Want{}, "a b").IsIncomplete, true)
	})
}

func TestTornLastPartIsNoLossUntilAHeartbeatConfirmsIt(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, dir string) {
		s.ship("a")
		s.ship("b")
		must.NoError(t, os.Truncate(s.lastPart(), 30))
		pass(beatInterval)
		must.Equal(t, "incomplete with the heartbeat", s.expectRestore(Want{}, "a").IsIncomplete, true)
		must.NoError(t, os.RemoveAll(filepath.Join(filepath.Dir(filepath.Dir(s.lastPart())), aliveFolder)))
		l := s.expectRestore(Want{}, "a")
		must.Equal(t, "incomplete without it, and the gap", []bool{l.IsIncomplete, l.Gap != ""}, []bool{false, true})
	})
}

func TestMissingFirstPartAfterAnOlderBackupIsALoss(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.ship("a")
		first := s.lastPart()
		s.ship("b")
		s.ship("c")
		evening := s.Now()
		s.passDays(1)
		must.Equal(t, "incomplete with all parts", s.expectRestore(Want{Before: evening}, "a b c").IsIncomplete, false)
		must.NoError(t, os.Remove(first))
		must.Equal(t, "incomplete without the first", s.expectRestore(Want{Before: evening}, "").IsIncomplete, true)
	})
}

func flipByte(file string) error {
	b, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	b[len(b)-8] ^= 1
	return os.WriteFile(file, b, 0o600)
}

func TestRestoreStopsBeforeAnyTime(t *testing.T) {
	for name, perPart := range map[string]uint64{"shipped at once": 0, "a backlog": 1} {
		t.Run(name, func(t *testing.T) {
			withThreeBackups(t, func(t *testing.T, s *server, _ string) {
				s.locked(func() { s.perPart = perPart })
				began := s.Now()
				words := []string{"a", "b", "delivery.purged", "c"}
				s.ship(words...)
				s.passDays(1)
				s.ship("d")
				for n := range words {
					at := began.Add(time.Duration(n+1) * time.Second) // when the next was decided
					l := s.expectRestore(Want{Before: at}, strings.Join(words[:n], " "))
					must.Equal(t, "the end, and whether it names the purge", []any{l.Gap, at.Sub(l.Until), len(l.Later) == 1 && l.Later[0].Action == audit.DeliveryPurged},
						[]any{"", time.Millisecond, n < 3})
				}
				_, err := Find(t.Context(), s.dir, Want{Before: began.Add(-30 * day)})
				must.Equal(t, "before the oldest backup", err != nil && strings.Contains(err.Error(), "oldest is of 2027-03-02"), true)
			})
		})
	}
}

func TestRestoreNeverEndsAmongBlankedEntries(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.locked(func() { s.perPart, s.blank = 2, [2]uint64{3, 5} })
		began := s.Now()
		s.ship("a", "blank", "c", "message.expunged", "e")
		s.expectRestore(Want{}, "a blank c message.expunged e")
		l := s.expectRestore(Want{Before: began.Add(4 * time.Second)}, "a")
		must.Equal(t, "the end and its reason", []any{l.Until.Sub(began), strings.Contains(l.Gap, "erased before")}, []any{time.Second, true})
		must.NoError(t, os.Remove(s.Locate(s.parts()[len(s.parts())-2].name)))
		s.expectRestore(Want{}, "a")
	})
}

func TestLogIsDeletedWithTheBackupThatItFollows(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, dir string) {
		var evenings []time.Time
		for _, word := range []string{"a", "b", "c"} {
			s.ship(word)
			evenings = append(evenings, s.Now())
			s.passDays(1)
		}
		s.expectRestore(Want{Before: evenings[2]}, "a b c")
		l := s.expectRestore(Want{Before: evenings[1]}, "a")
		must.Equal(t, "an older backup has a gap, and whether that is a loss", []bool{l.Gap != "", l.IsIncomplete}, []bool{true, false})

		c, err := Find(t.Context(), dir, Want{})
		must.NoError(t, err)
		older := c.Fallback(t.Context())
		must.Equal(t, "the backups that can stand in for the newest", []any{older.Location, older.Fallback(t.Context())}, []any{c.Previous, (*Choice)(nil)})

		pass(5 * time.Second)
		s.passDays(1)
		for _, p := range s.parts() {
			must.Equal(t, "a part of an idle server is empty", p.after, p.last)
		}
	})
}

func TestWithoutShippingNoPartIsWrittenAndTheOldOnesGo(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, s *server, _ string) {
		s.ship("a")
		s.stop()
		s = s.startBeside(s.disk, func(s *server) { s.options.LogInterval = 0 })
		s.commit("b")
		pass(time.Hour)
		s.expectCondition(nil, "")
		s.expectRestore(Want{}, "a")
		s.passDays(2)
		must.Equal(t, "parts, and the metric", []any{len(s.parts()), strings.Contains(s.metrics(), "log_age")}, []any{0, false})
	})
}

func TestUnusableTargetIsReportedByAFollowerAndByAnIdleLeader(t *testing.T) {
	withThreeBackups(t, func(t *testing.T, leader *server, _ string) {
		follower := leader.startBeside(leader.disk, func(s *server) { s.follows.Store(true); s.isDown.Store(true) })
		leader.deniesDeletes.Store(true)
		pass(2 * time.Minute)
		follower.expectCondition(condition.TargetUnusable, "the target is down")
		leader.expectCondition(condition.TargetUnusable, "accepts files, but the server cannot delete")
		follower.isDown.Store(false)
		leader.deniesDeletes.Store(false)
		pass(time.Minute)
		follower.expectCondition(nil, "")
		leader.expectCondition(nil, "")
		left, _ := leader.list(t.Context(), "", span{prefix: probePrefix})
		must.Equal(t, "probes in the target", len(left), 0)
	})
}

func TestUploadOfAPartIsOneRequest(t *testing.T) {
	var requests atomic.Int64
	busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer busy.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	target, err := ParseTarget("s3://bucket?region=one&endpoint=" + busy.URL)
	must.NoError(t, err)
	defer target.close()
	err = target.put(once(t.Context()), "part", 0, func(w io.Writer) error { _, err := io.WriteString(w, "content"); return err })
	must.Equal(t, "it fails, and its requests", []any{err != nil, requests.Load()}, []any{true, int64(1)})
}
