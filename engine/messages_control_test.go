package engine

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
)

// A controller is a receiver that responds with the header Webhook-Delivery.
type controller struct {
	target   Target
	response atomic.Pointer[func(http.ResponseWriter)]
}

func newController(t testing.TB, status int, control string) *controller {
	c := new(controller)
	c.set(status, control)
	c.target = receiver(t, func(w http.ResponseWriter, _ *http.Request) { (*c.response.Load())(w) })
	return c
}

func (c *controller) set(status int, control string) {
	c.response.Store(new(func(w http.ResponseWriter) {
		w.Header()["webhook-delivery"] = []string{control}
		w.WriteHeader(status)
	}))
}

func (s *shop) endpoint(id fanout.ID) fanout.Endpoint {
	s.t.Helper()
	ep, err := s.e.Catalog().Endpoint(s.t.Context(), s.a, s.app, fanout.EndpointPrefix.Format(id))
	s.check(err)
	return ep
}

// count returns the number of received operational webhooks that have a type and a reason.
func (m *postbox) count(eventType, reason string) (n int) {
	for _, body := range m.received() {
		if strings.Contains(body, `"type":"`+eventType+`"`) && strings.Contains(body, `"reason":"`+reason+`"`) {
			n++
		}
	}
	return n
}

// A message that its receiver aborts is listed as failed, and can be recovered.
func TestReceiverAbortsAMessageVisibly(t *testing.T) {
	t.Parallel()
	c, operator := newController(t, 500, "Abort-Message"), newPostbox(t, 200)
	s := newShop(t, nil, time.Hour)
	ep := s.addEndpoint(fanout.Endpoint{Target: c.target})
	s.listen(operator)
	aborted := s.create("{}")
	d := s.awaitStatus(aborted, ep, StatusRejected)
	if len(d.Attempts) != 1 || !strings.Contains(d.Attempts[0].Error, "webhook-delivery: abort-message") {
		t.Errorf("the attempts are %+v", d.Attempts)
	}
	if got := s.endpoint(ep); got.Disabled || !got.FailingSince.IsZero() {
		t.Errorf("the endpoint counts as failing: %+v", got)
	}

	c.set(500, "later")
	retried := s.create("{}")
	s.awaitStatus(retried, ep, StatusRetrying)
	c.set(400, "abort-message")
	s.resend(retried, ep)
	s.drain() // the planned retry has ended too
	s.wantListed(ep, map[fanout.Status]int{fanout.Fail: 2})
	if n := operator.count(fanout.AttemptExhausted, "receiver"); n != 2 || len(operator.received()) != 2 {
		t.Errorf("the operational webhooks are %q", operator.received())
	}

	c.set(200, "abort-message") // a success stays one
	s.startTask(fanout.Failed, ep)
	s.awaitJobs()
	s.drain()
	s.wantListed(ep, map[fanout.Status]int{fanout.Success: 2})
	s.verify()
}

// An endpoint that its receiver disables shows the reason.
func TestReceiverDisablesItsEndpointVisibly(t *testing.T) {
	t.Parallel()
	c, operator := newController(t, 200, "disable"), newPostbox(t, 200)
	s := newShop(t, func(o *Options) { o.FanOut.DisableAfter = -1 }, time.Millisecond)
	ep := s.addEndpoint(fanout.Endpoint{Target: c.target})
	s.listen(operator)
	d := s.awaitStatus(s.create("{}"), ep, StatusDelivered)
	if got := d.Attempts[0].ResponseHeader("Webhook-Delivery"); got != "disable" {
		t.Errorf("the successful attempt shows the header as %q", got)
	}
	s.drain()
	s.restart()
	s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Description = "edited" })
	if got := s.endpoint(ep); !got.Disabled || got.DisabledReason != fanout.DisabledByReceiver {
		t.Fatalf("disabled: %t, for the reason %q", got.Disabled, got.DisabledReason)
	}
	s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Disabled = false })
	if got := s.endpoint(ep).DisabledReason; got != "" {
		t.Errorf("an enabled endpoint has the reason %q", got)
	}

	c.set(410, "other, disable")
	d = s.awaitStatus(s.create("{}"), ep, StatusRejected)
	if len(d.Attempts) != 2 || !strings.Contains(d.Attempts[0].Error, "webhook-delivery: disable") || !strings.Contains(d.Attempts[1].Error, "endpoint is disabled") {
		t.Errorf("the attempts are %+v", d.Attempts)
	}
	s.drain()
	s.wantListed(ep, map[fanout.Status]int{fanout.Success: 1, fanout.Fail: 1})
	if n := operator.count(fanout.EndpointDisabled, "receiver"); n != 2 {
		t.Errorf("the operational webhooks are %q", operator.received())
	}
	s.verify()
}

func TestFormerURLCannotDisableAnEndpoint(t *testing.T) {
	t.Parallel()
	arrived, changed := make(chan struct{}, 1), make(chan struct{})
	former := receiver(t, func(w http.ResponseWriter, _ *http.Request) {
		arrived <- struct{}{}
		<-changed
		w.Header().Set("Webhook-Delivery", "disable")
	})
	s := newShop(t, nil)
	ep := s.addEndpoint(fanout.Endpoint{Target: former})
	s.create("{}")
	<-arrived
	s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Target = idleTarget })
	close(changed)
	if s.drain(); s.endpoint(ep).Disabled {
		t.Error("the endpoint is disabled")
	}
}

func TestSendIgnoresWebhookDelivery(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	send := sendTo(newController(t, 500, "abort-message").target, "{}")
	send.Policy.MaxAttempts = 2
	r, err := s.e.Send(t.Context(), s.a, send)
	s.check(err)
	if d := await(t, s.e, s.a, r.ID); d.Status != StatusDeadLetter || len(d.Attempts) != 2 {
		t.Errorf("the send is %s after %d attempts", d.Status, len(d.Attempts))
	}
}
