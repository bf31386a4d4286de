//go:build linux

package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client/webhook"
)

const (
	fanOutApps      = 2
	endpointsPerApp = 3
	endpointSecret  = "whsec_dG9ydHVyZS1vZi1jbHVzdGVycy0wMTIzNDU2Nzg5"

	// retrySchedule retries a message soon, and often enough to outlast an event.
	retrySchedule = "--svix-retry-schedule=100ms,200ms,500ms,1s,2s,2s,5s,5s,10s,10s,30s,30s"
)

// A fanOut sends numbered messages to applications with several endpoints, and receives them.
// Messages go to the applications in turn. Each has an idempotency key, and is retried on the next
// node until it is acknowledged.
type fanOut struct {
	receiver *harness.Receiver
	load     *load
	nodes    []svixAPI

	// ledgers has a ledger for each endpoint of an application. A message has the same number in all.
	ledgers   [endpointsPerApp]*harness.Ledger
	beginning sync.Mutex // keeps the ledgers' numbers equal
}

// A numberedPayload is the payload of a message.
type numberedPayload struct {
	Body string `json:"body"` // a [harness.Body]
}

// newFanOut starts the endpoints' receiver.
func newFanOut(c *cluster, l *load) (_ *fanOut, err error) {
	f := &fanOut{load: l}
	for _, n := range c.nodes {
		f.nodes = append(f.nodes, svixAPI{l.http, n.URL(), c.key})
	}
	for i := range f.ledgers {
		f.ledgers[i] = harness.NewLedger()
	}
	if f.receiver, err = harness.NewReceiver(c.net.host(), http.HandlerFunc(f.receive)); err != nil {
		return nil, err
	}
	return f, nil
}

// appPath returns the path of the application of a message's number.
func appPath(number int) string { return fmt.Sprintf("/app/shop-%d", number%fanOutApps) }

// endpointPath returns the path of an endpoint in the API, which is also the path of its URL.
func endpointPath(number, endpoint int) string {
	return fmt.Sprintf("%s/endpoint/%d", appPath(number), endpoint)
}

// url returns the URL of a path at the receiver.
func (f *fanOut) url(path string) string {
	return fmt.Sprintf("http://%s:%d%s", targetDomain, f.receiver.Port(), path)
}

// createApps creates the applications and their endpoints.
func (f *fanOut) createApps(ctx context.Context) error {
	create := func(path, uid, members string) error {
		body := fmt.Sprintf(`{"uid":%q,%s}`, uid, members)
		return retry(ctx, func() error { return f.nodes[0].call(ctx, http.MethodPost, path, uid, body, nil) })
	}
	for app := range fanOutApps {
		if err := create("/app", fmt.Sprint("shop-", app), `"name":"Shop"`); err != nil {
			return fmt.Errorf("torture: create an application: %w", err)
		}
		for endpoint := range endpointsPerApp {
			members := fmt.Sprintf(`"url":%q,"secret":%q`, f.url(endpointPath(app, endpoint)), endpointSecret)
			if err := create(appPath(app)+"/endpoint", strconv.Itoa(endpoint), members); err != nil {
				return fmt.Errorf("torture: create an endpoint: %w", err)
			}
		}
	}
	return nil
}

func (f *fanOut) begin() (number int, ok bool) {
	f.beginning.Lock()
	defer f.beginning.Unlock()
	for _, l := range f.ledgers {
		number, ok = l.Begin()
	}
	return number, ok
}

// send creates a message, with its retries. One in 16 is repeated after its acknowledgement, and
// must get the same id.
func (f *fanOut) send() {
	number, ok := f.begin()
	if !ok {
		return
	}
	for !f.request(number) {
		if !f.load.waitToRetry() {
			return
		}
	}
	if number%16 == 0 {
		f.request(number)
	}
}

// request makes one request for a message, and reports whether it was acknowledged.
func (f *fanOut) request(number int) bool {
	body := fmt.Sprintf(`{"eventType":"numbered","payload":{"body":%q}}`, harness.Body(number))
	began := f.ledgers[0].Now()
	var message svixObject
	err := f.nodes[f.load.nextNode()].call(context.Background(), http.MethodPost, appPath(number)+"/msg", strconv.Itoa(number), body, &message)
	if refusal, is := errors.AsType[*svixError](err); is && refusal.status < http.StatusInternalServerError {
		f.ledgers[0].Problem("message %d was refused: %v", number, err)
	}
	if err != nil {
		return false
	}
	for _, l := range f.ledgers {
		l.Acknowledge(number, message.ID, began)
	}
	return true
}

// receive handles an attempt. It fails the first attempt of one message in failEvery at each endpoint.
func (f *fanOut) receive(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil || req.URL.Path == changesPath {
		return
	}
	d := harness.Delivery{ID: req.Header.Get("Webhook-Id")}
	var payload numberedPayload
	err = errors.Join(json.Unmarshal(body, &payload), webhook.VerifyStandard(req.Header, body, []string{endpointSecret}, 0, time.Now()))
	number, intact := harness.BodyNumber([]byte(payload.Body))
	for endpoint, l := range f.ledgers {
		if err == nil && intact && req.URL.Path == endpointPath(number, endpoint) {
			d.Number = number
			first, _ := l.Arrive(d)
			ok := !first || number%failEvery != endpoint
			l.Answer(d, ok)
			if !ok {
				w.WriteHeader(http.StatusInternalServerError)
			}
			return
		}
	}
	f.ledgers[0].Problem("message %s arrived at %s, damaged or at another application's endpoint: %.80q: %v", d.ID, req.URL.Path, body, err)
}

// missing returns an error unless every endpoint has accepted every acknowledged message.
func (f *fanOut) missing() error {
	for endpoint, l := range f.ledgers {
		if count, example := l.Missing(l.Now()); count > 0 {
			return fmt.Errorf("%d acknowledged messages have not been received, such as %d at %s", count, example, endpointPath(example, endpoint))
		}
	}
	return nil
}

// compareMessages checks that a node's own state has the last result of every acknowledged message at
// every endpoint, as a success.
func (r *run) compareMessages(ctx context.Context, n *node, h *http.Client) error {
	api := svixAPI{h, n.URL(), r.cluster.key}
	for endpoint, l := range r.fanOut.ledgers {
		missing := map[uint64]int{}
		l.Each(func(number int, s *harness.SentRecord) {
			if s.Outcome == harness.Acknowledged {
				missing[s.ID] = number
			}
		})
		for app := range fanOutApps {
			ids, err := api.list(ctx, endpointPath(app, endpoint)+"/msg?status=0&with_content=false")
			if err != nil {
				return fmt.Errorf("torture: list the messages of %s: %w", n.ID, err)
			}
			for _, id := range ids {
				delete(missing, harness.HashID(id))
			}
		}
		for _, number := range missing {
			r.recordViolation("%s lacks the success of %d messages, such as %d at %s", n.ID, len(missing), number, endpointPath(number, endpoint))
			break
		}
	}
	return nil
}

// finishMessages adds the messages to the record.
func (r *run) finishMessages() {
	for endpoint, l := range r.fanOut.ledgers {
		balance := r.balance(l)
		r.record.Messages = balance.Acknowledged
		r.record.LostMessages += balance.Lost
		_, problems := l.Problems()
		for _, text := range append(balance.Examples, problems...) {
			r.recordViolation("messages at endpoint %d: %s", endpoint, text)
		}
	}
	if r.record.Messages == 0 && r.record.Aborted == "" {
		r.recordViolation("no message was acknowledged: the run proves nothing about fan-out")
	}
}
