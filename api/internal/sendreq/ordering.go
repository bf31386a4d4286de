package sendreq

import (
	"github.com/harepost/harepost/api/internal/problem"
)

// MaxOrderingKeyChars is the maximum length of an ordering key, which is stored with each delivery.
const MaxOrderingKeyChars = 255

// readOnFailure reads on_failure, which decides whether a dead letter blocks its ordering key.
func (r *Request) readOnFailure() error {
	v, given, err := r.ReadString("on_failure")
	if err != nil || !given {
		return err
	}
	switch string(v) {
	case "block":
	case "skip":
		r.Send.SkipFailed = true
	default:
		return problem.Invalid("on_failure", problem.Quote(v), "block or skip")
	}
	r.hasOnFailure = true
	return nil
}

// checkOrdering validates ordering_key, which on_failure requires.
func (r *Request) checkOrdering() error {
	if !r.hasOrderingKey {
		if r.hasOnFailure {
			return problem.Refused("on_failure", "it says what a failure means for others with the same ordering_key, and there is none")
		}
		return nil
	}
	if r.Send.Queue != "" {
		return problem.Refused("ordering_key", "a send with a queue takes its turn there: leave out one of the two")
	}
	if err := problem.CheckText("ordering_key", alias(r.orderingKey), 1, MaxOrderingKeyChars); err != nil {
		return err
	}
	r.Send.OrderingKey = alias(r.orderingKey)
	return nil
}
