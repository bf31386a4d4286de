//go:build linux

package torture

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/bench/harness"
)

// Each script is about one send, which begins after node 0 was seen as the leader of term 1. A minute
// passes between its steps, so no result depends on a delay.
//
//	0, 1, ?      its first attempt arrives from that node, or from an unknown one
//	1@2          node 1 is seen as the leader of term 2
//	pending@2    a checkpoint in term 2 finds the delivery pending
//	finished@2   or finished
//	unplug       node 0 is disconnected
func TestRepeatsAreBoundedByTerms(t *testing.T) {
	for name, test := range map[string]struct {
		script  string
		allowed bool
	}{
		"in one term":                        {"0 0 finished@1", false},
		"after its record, in one term":      {"0 finished@1 0", false},
		"after its record, by a new leader":  {"0 finished@1 1@2 1 finished@2", false},
		"after its record, nodes unknown":    {"? finished@1 1@2 ? finished@2", false},
		"after its record, by a third":       {"0 1@2 1 finished@2 2@3 2 finished@3", false},
		"twice by the new leader":            {"0 pending@1 1@2 1 1 finished@2", false},
		"twice, nodes unknown":               {"? pending@1 1@2 ? ? finished@2", false},
		"only by the new leader":             {"1@2 1 1 finished@2", false},
		"by a follower":                      {"0 1@2 2 finished@2", false},
		"resent twice":                       {"0 unplug 0 0 finished@1", false},
		"resent after its record":            {"0 finished@1 unplug 0", false},
		"resent by another node":             {"unplug 1@2 1 1 finished@2", false},
		"resent by an unplugged leader":      {"0 unplug 1@2 1 0 finished@2", true},
		"in flight for long":                 {"0 pending@1 1@2 1 finished@2", true},
		"made after the checkpoint":          {"pending@1 0 1@2 1 finished@2", true},
		"accepted after the checkpoint":      {"finished@1 0 1@2 1 finished@2", true},
		"the killed leader's arrives last":   {"1@2 1 finished@2 0", true},
		"before the new leader is seen":      {"0 1 1@2 finished@2", true},
		"by a leader that is never seen":     {"0 2 1@3 1 finished@3", true},
		"by the same node in its next term":  {"0 0@2 0 finished@2", true},
		"in a run that was aborted too soon": {"0 pending@1 1", true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLedger()
				l.setLeader(0, 1)
				number := acknowledgeSend(l, "a")
				for step := range strings.FieldsSeq(test.script) {
					time.Sleep(time.Minute)
					playStep(l, number, step)
				}
				if count, problems := l.problems(); (count == 0) != test.allowed {
					t.Errorf("%s: problems %q, want it allowed: %v", test.script, problems, test.allowed)
				}
			})
		})
	}
}

func playStep(l *ledger, number int, step string) {
	what, termText, hasTerm := strings.Cut(step, "@")
	term, _ := strconv.ParseUint(termText, 10, 64)
	node, err := strconv.Atoi(what)
	if err != nil {
		node = noNode
	}
	switch {
	case what == "pending":
		l.addCheckpoint(checkpoint{l.now(), map[uint64]string{harness.HashID("a"): statusQueued}, term})
	case what == "finished":
		l.addCheckpoint(checkpoint{l.now(), nil, term})
	case what == "unplug":
		l.noteUnplugged(0)
	case hasTerm:
		l.setLeader(node, term)
	default:
		deliver(l, number, "a", 1, node)
	}
}

func TestSendOfLaterTermIsNotRepeatedForEarlierChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLedger()
		l.setLeader(0, 1)
		l.setLeader(1, 2)
		l.setLeader(0, 1) // a former leader that has not noticed
		number := acknowledgeSend(l, "a")
		deliver(l, number, "a", 1, noNode)
		deliver(l, number, "a", 2, noNode)
		deliver(l, number, "a", 2, noNode)
		time.Sleep(time.Second)
		l.addCheckpoint(checkpoint{l.now(), nil, 2})
		if count, problems := l.problems(); count != 1 || !strings.Contains(problems[0], "attempt 2, was repeated") {
			t.Errorf("problems %q, want the repeat of attempt 2", problems)
		}
	})
}

func TestCheckpointCountsUnrecordedAttemptsOfItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLedger()
		c := checkpoint{pending: map[uint64]string{}, term: 2}
		attempt := func(id, status string) {
			deliver(l, acknowledgeSend(l, id), id, 1, noNode)
			c.pending[harness.HashID(id)] = status
			time.Sleep(time.Second)
		}
		l.setLeader(0, 1)
		attempt("its result was lost with its leader", statusQueued)
		l.setLeader(1, 2)
		attempt("unrecorded", statusQueued)
		attempt("failed", statusRetrying)
		attempt("delivered", "")
		acknowledgeSend(l, "not attempted")
		c.pending[harness.HashID("not attempted")] = statusQueued
		c.began = l.now()
		attempt("after the checkpoint began", statusQueued)
		if got := l.addCheckpoint(c); got != 1 {
			t.Errorf("%d attempts are unrecorded, want 1", got)
		}
	})
}

func TestOnlyAttemptsOfFormerLeaderAreLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLedger()
		attempt := func(node int) {
			deliver(l, acknowledgeSend(l, "a"), "a", 1, node)
			time.Sleep(time.Minute)
		}
		l.setLeader(0, 1)
		l.beginEvent()
		attempt(1) // elected, and not yet seen
		l.setLeader(1, 2)
		l.setTerm(1, 2, l.now())
		attempt(1)
		attempt(0) // late
		attempt(0) // late
		began := l.now()
		attempt(0) // elected again, after it has reported its term
		l.setTerm(0, 2, began)
		attempt(0)
		l.setLeader(0, 3)
		l.setTerm(0, 3, l.now())
		attempt(1) // late in another term
		l.setTerm(1, 2, l.now())
		if w := l.endEvent(); w.late != 2 {
			t.Errorf("%d attempts are late, want 2", w.late)
		}
	})
}
