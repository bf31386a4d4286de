//go:build linux

package torture

import (
	"maps"
	"slices"
	"time"

	"github.com/harepost/harepost/bench/harness"
)

// Only attempts that were in flight or not recorded may be repeated. A leader makes an attempt at
// most once in its term, and never makes one whose result an earlier term has committed. So an
// attempt may arrive once for each term between two limits:
//
//	term 4              term 5                  term 6              term 7
//	───────┬──────────┬───────────────────────┬──────────┬────────┬──────────▶
//	       │                                             │
//	  the send begins:                      a checkpoint finds the delivery
//	  term 4 has been seen                  finished, and no node beyond term 6
//
//	       └─ at most 3 arrivals, and from a node only one for each term that it may have led
//
// Most sends begin and finish in one term, so their attempts may not be repeated at all. A checkpoint
// precedes every fault. A node that is unplugged during an attempt misses the receiver's
// acknowledgement, and may resend that request once.
//
// A server could evade this rule by recording late. But a worker appends an attempt's result before
// it starts another attempt, and sends and results share one ordered log. Once a new send is
// applied, each worker therefore has at most one earlier attempt without a recorded result.
//
// Both rules use only the order of observations. They hold however late a process runs, a request
// arrives, or a leader is seen.

// maxWorkers is how many workers a leader has: one for each attempt in flight, and four that also
// read disk queues.
const maxWorkers = maxAttemptsInFlight + 4

// A leadership is a term whose leader was seen.
type leadership struct {
	term      uint64
	node      int
	firstSend int // sends from this number on began after it was seen
}

// A checkpoint shows which attempts were recorded. An attempt that arrived before it began, and whose
// delivery is not pending, was committed no later than in its term.
type checkpoint struct {
	began   time.Duration
	pending map[uint64]string // statuses by [harness.HashID], read after began
	term    uint64            // highest term of any node, read after pending
}

// An unplugging is the moment at which a node lost its link to the receiver.
type unplugging struct {
	node  int
	at    time.Duration
	sends int // begun before it
}

// The statuses of pending deliveries.
const (
	statusQueued   = "queued" // no attempt is recorded
	statusRetrying = "retrying"
)

// setLeader records the leader of a term, unless that term or a later one has been seen.
func (l *ledger) setLeader(node int, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term <= l.leaderLocked().term {
		return
	}
	l.leaders = append(l.leaders, leadership{term, node, l.sends.Sends()})
	if l.window == nil {
		l.elections++
	} else {
		l.window.elections++
	}
}

// noteUnplugged records that a node has just been disconnected.
func (l *ledger) noteUnplugged(node int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unpluggings = append(l.unpluggings, unplugging{node, l.now(), l.sends.Sends()})
}

// leader returns the newest leadership. Its node is noNode before one was seen.
func (l *ledger) leader() leadership {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaderLocked()
}

func (l *ledger) leaderLocked() leadership {
	if len(l.leaders) == 0 {
		return leadership{node: noNode}
	}
	return l.leaders[len(l.leaders)-1]
}

// firstTermLocked returns the earliest term in which a send can have been accepted.
func (l *ledger) firstTermLocked(number int) uint64 {
	for _, seen := range slices.Backward(l.leaders) {
		if seen.firstSend <= number {
			return seen.term
		}
	}
	return 1
}

// termsLocked counts the terms from first to last that a node may have led; all for noNode.
func (l *ledger) termsLocked(node int, first, last uint64) int {
	terms := int(last) - int(first) + 1
	for _, seen := range l.leaders {
		if node != noNode && seen.node != node && first <= seen.term && seen.term <= last {
			terms--
		}
	}
	return terms
}

// addCheckpoint keeps a checkpoint. It returns the number of first attempts that had arrived and
// were not recorded, although no leader change can have lost their results.
func (l *ledger) addCheckpoint(c checkpoint) (unrecorded int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkpoints = append(l.checkpoints, c)
	l.sends.Each(func(number int, s *harness.SentRecord) {
		if c.pending[s.ArrivedID] == statusQueued && s.Arrivals[0].At < c.began && l.firstTermLocked(number) == c.term {
			unrecorded++
		}
	})
	return unrecorded
}

// problems returns the number of inconsistencies and the first few. Call it once, after the run.
func (l *ledger) problems() (count int, examples []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sends := map[int]harness.SentRecord{}
	l.sends.Each(func(number int, s *harness.SentRecord) {
		if len(s.Arrivals) > 1 {
			sends[number] = *s
		}
	})
	for _, number := range slices.Sorted(maps.Keys(sends)) {
		s := sends[number]
		for attempt := range int32(s.LastAttempt()) {
			arrivals := slices.DeleteFunc(slices.Clone(s.Arrivals), func(a harness.Arrival) bool { return a.Attempt != attempt+1 })
			if len(arrivals) > 1 {
				l.checkRepeatedLocked(number, s.ArrivedID, arrivals)
			}
		}
	}
	return l.sends.Problems()
}

// checkRepeatedLocked reports an attempt that has more arrivals than terms in which it may be made.
func (l *ledger) checkRepeatedLocked(number int, id uint64, arrivals []harness.Arrival) {
	i := slices.IndexFunc(l.checkpoints, func(c checkpoint) bool { return arrivals[0].At < c.began && c.pending[id] == "" })
	if i < 0 {
		return // the run was aborted before a checkpoint
	}
	recorded, first := l.checkpoints[i], l.firstTermLocked(number)
	resends := map[int]int{} // allowed, by node
	for _, u := range l.unpluggings {
		if number < u.sends && u.at < recorded.began {
			resends[u.node]++
		}
	}
	byNode, made := map[int]int{}, 0
	for _, a := range arrivals {
		node := int(a.Node)
		if byNode[node] > 0 && resends[node] > 0 {
			resends[node]--
			continue
		}
		byNode[node]++
		made++
		if made > l.termsLocked(noNode, first, recorded.term) || byNode[node] > l.termsLocked(node, first, recorded.term) {
			l.sends.Problem("send %d, attempt %d, was repeated too often: it was sent in term %d or later and recorded by term %d, at the checkpoint of %.3f s; its arrivals are %+v",
				number, a.Attempt, first, recorded.term, recorded.began.Seconds(), arrivals)
			return
		}
	}
}
