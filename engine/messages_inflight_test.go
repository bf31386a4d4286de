package engine

import (
	"errors"
	"net/http"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
)

// heldReceiver responds to each request with the next status that the test sends. started reports
// the requests.
func heldReceiver(t *testing.T) (target Target, started <-chan struct{}, statuses chan<- int) {
	requests, responses := make(chan struct{}, 16), make(chan int, 16)
	target = receiver(t, func(w http.ResponseWriter, _ *http.Request) {
		requests <- struct{}{}
		select {
		case status := <-responses:
			w.WriteHeader(status)
		case <-t.Context().Done():
		}
	})
	return target, requests, responses
}

func TestCancelDuringResendOfArrivedMessageRecordsTheAttempt(t *testing.T) {
	t.Parallel()
	target, started, statuses := heldReceiver(t)
	s, ctx := newShop(t, nil), t.Context()
	ep := s.addEndpoint(fanout.Endpoint{Target: target})
	msg := s.create(markBody)
	<-started
	statuses <- 200
	id := s.awaitStatus(msg, ep, StatusDelivered).ID

	s.check(s.e.Messages().Resend(ctx, s.a, s.app, msg, ep))
	<-started
	if d, err := s.e.Cancel(ctx, s.a, id); err != nil || d.Status != StatusDelivered {
		t.Fatalf("cancel: %s, %v", d.Status, err)
	}
	if _, err := s.e.Replay(ctx, s.a, id); !errors.Is(err, ErrPending) {
		t.Errorf("replay while the attempt is in flight: %v", err)
	}
	statuses <- 500
	awaitCondition(t, "the attempt's end", func() bool { return !s.e.dispatcher().Busy(id) })
	if d := s.delivery(msg, ep); d.Status != StatusDelivered || len(d.Attempts) != 2 || len(s.attempts(msg)) != 2 {
		t.Errorf("%s with %d attempts and %d in the history, want delivered with 2", d.Status, len(d.Attempts), len(s.attempts(msg)))
	}
	s.verify()
}
