// Package balance compares the sends and the arrivals in a [harness.Ledger], and counts the lost,
// unexpected and repeated deliveries.
package balance

import (
	"fmt"

	"github.com/harepost/harepost/bench/harness"
)

const maxExamples = 20

// Totals are the sums of a ledger.
type Totals struct {
	Sent         int
	Acknowledged int
	Refused      int
	Unknown      int // without an outcome

	Lost            int // acknowledged, and never arrived
	Unexpected      int // refused, and arrived
	UnknownAccepted int // arrived, though the sender does not know the outcome
	Repeated        int // arrivals of an attempt that had arrived before

	Examples []string // some of the lost and the unexpected, in words
}

// Of adds up all sends of a ledger so far.
func Of(l *harness.Ledger) (b Totals) {
	l.Each(func(number int, s *harness.SentRecord) {
		arrived := len(s.Arrivals) > 0
		problem := ""
		switch s.Outcome {
		case harness.NotSent:
			if !arrived {
				return
			}
			b.Unexpected++
			problem = "never sent and arrived"
		case harness.Acknowledged:
			b.Acknowledged++
			if !arrived {
				b.Lost++
				problem = "acknowledged and never arrived"
			}
		case harness.Refused:
			b.Refused++
			if arrived {
				b.Unexpected++
				problem = "refused and arrived"
			}
		default:
			b.Unknown++
			if arrived {
				b.UnknownAccepted++
			}
		}
		b.Sent++
		b.Repeated += repeated(s)
		if problem != "" && len(b.Examples) < maxExamples {
			b.Examples = append(b.Examples, fmt.Sprintf("send %d was %s; its request began at %.3f s", number, problem, s.Began.Seconds()))
		}
	})
	return b
}

// repeated counts the arrivals of attempts that had arrived before.
func repeated(s *harness.SentRecord) (count int) {
	for i, a := range s.Arrivals {
		for _, before := range s.Arrivals[:i] {
			if before.Attempt == a.Attempt {
				count++
				break
			}
		}
	}
	return count
}
