package customers

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state"
)

func TestIsDownSeparatesOutagesFromBadMessages(t *testing.T) {
	start := time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	type failure = state.AttemptFailure
	// messages returns failures like f of n different messages.
	messages := func(n int, f failure) (list []failure) {
		for i := range n {
			f.Message, f.At = delivery.ID{byte(i)}, start
			list = append(list, f)
		}
		return list
	}
	for _, c := range []struct {
		name              string
		succeeded, failed int // before the streak
		failures          []failure
		want              bool
	}{
		{"no failure", 5, 5, nil, false},
		{"no success", 0, 0, messages(1, failure{HTTPStatus: 500}), true},
		{"the first failure", 1, 0, messages(1, failure{HTTPStatus: 500}), true},
		{"a tenth fails, now one", 90, 10, messages(1, failure{HTTPStatus: 500}), false},
		{"a tenth fails, now three", 90, 10, messages(3, failure{HTTPStatus: 500}), true},
		{"half fail, now six", 50, 50, messages(6, failure{HTTPStatus: 503}), false},
		{"most fail, now ten", 10, 90, messages(10, failure{HTTPStatus: 500}), true},
		{"one message fails three times", 90, 10, []failure{{At: start}, {At: start}, {At: start}}, false},
		{"one message fails for an hour", 50, 50, []failure{{At: start.Add(time.Hour)}, {At: start}}, true},
		{"a retry of a bad message", 9, 0, messages(1, failure{HTTPStatus: 503, Repeated: true}), false},
		{"retries of many bad messages", 9, 0, messages(30, failure{HTTPStatus: 422, Repeated: true}), false},
		{"a backlog meets the next outage", 9, 60, messages(10, failure{HTTPStatus: 503, Repeated: true}), true},
		{"unreachable", 50, 50, messages(1, failure{Error: "tls_failure: the target does not speak TLS", Repeated: true}), true},
	} {
		s := state.AttemptStreak{Failures: c.failures, SucceededBefore: c.succeeded, FailedBefore: c.failed}
		if c.succeeded > 0 {
			s.LastSuccess = start.Add(-time.Second)
		}
		if got := isDown(&s); got != c.want {
			t.Errorf("%s: down is %t, want %t", c.name, got, c.want)
		}
	}
}
