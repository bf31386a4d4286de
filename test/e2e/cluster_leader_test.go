package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/randtest"
)

// A leader that was paused, and does not know yet that another node was elected, sends no
// stale response and starts no attempt.
func TestPausedLeaderRespondsWithNothingStale(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	defer c.logsOnFailure()
	var mu sync.Mutex
	arrivals := map[string]int{}
	target := startReceiver(t, func(_ http.ResponseWriter, req *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		arrivals[req.Header.Get("X-Harepost-Delivery")]++
	}).URL() + "/in"
	count := func(ids []string) (list []int) {
		mu.Lock()
		defer mu.Unlock()
		for _, id := range ids {
			list = append(list, arrivals[id])
		}
		return list
	}
	for round := range randtest.Runs(t, 1) {
		old := c.leader()
		// Deliveries that are due while the leader is paused: the next leader attempts them.
		delay := 4 * time.Second
		var due []string
		for begun := time.Now(); ; {
			for range 20 {
				due = append(due, old.at(c.key).queue(t, target, fmt.Sprintf(`"body":"x","delay_ms":%d`, delay.Milliseconds())))
			}
			c.catchUp()
			if old.pause(); time.Since(begun) < delay {
				break
			}
			old.resume() // the machine was too slow: attempts may already be in flight
			delay *= 2
			old, due, begun = c.leader(), nil, time.Now()
		}
		client := old.at(c.key)
		client.w.client = newAPIClient(t) // without retries
		leader := c.leader()
		var ids []string
		for range 5 {
			ids = append(ids, leader.at(c.key).queue(t, target, `"body":"new"`))
		}
		leader.at(c.key).call(t, "POST", "/v1/domains", fmt.Sprintf(`{"domain":"d%d.example.com"}`, round)).wantCreated()
		for _, id := range append(due, ids...) {
			leader.at(c.key).final(t, id)
		}
		before := count(append(due, ids...))
		var readers sync.WaitGroup
		begin := make(chan struct{})
		for i := range 16 {
			readers.Go(func() {
				<-begin
				for range 40 {
					path := "/v1/deliveries/" + ids[i%len(ids)]
					if i%3 == 0 {
						path = fmt.Sprintf("/v1/domains/d%d.example.com", round)
					}
					if r, err := client.w.try(t, "GET", path, c.key, ""); err == nil && r.status != http.StatusOK && r.status != http.StatusServiceUnavailable {
						t.Errorf("%s: %d %s", path, r.status, r.body)
					}
				}
			})
		}
		close(begin)
		old.resume()
		readers.Wait()
		c.leader()
		for _, id := range append(due, ids...) {
			c.nodes[0].at(c.key).final(t, id)
		}
		if after := count(append(due, ids...)); !slices.Equal(after, before) {
			t.Errorf("round %d: finished deliveries were attempted again: %v, then %v times", round, before, after)
		}
		if slices.Contains(before, 0) {
			t.Errorf("round %d: finished without an attempt: %v", round, before)
		}
	}
}

// Across leader changes, messages with an ordering key arrive in order and a bulk job finishes.
func TestLeaderChangeKeepsOrderAndJob(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	defer c.logsOnFailure()
	random := randtest.Source(t)
	order := newOrderChecker(t)
	ordered := startRecorder(t, order.respond)
	var fail atomic.Bool
	fail.Store(true)
	dead := startRecorder(t, func(recordedAttempt) int {
		if fail.Load() {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	})
	const deadLetters = 600
	sends := make([]string, deadLetters)
	for i := range sends {
		sends[i] = sendBody(dead.URL()+"/dead", fmt.Sprintf(`"body":"%d","idempotency_key":"dead-%d","delivery":{"max_attempts":1}`, i, i))
	}
	c.leader().at(c.key).call(t, "POST", "/v1/send/batch", "["+strings.Join(sends, ",")+"]").want(http.StatusAccepted)
	until(t, "all attempts have failed", func() (bool, string) {
		return nothingPending(c.leader(), c.key)
	})
	fail.Store(false)

	stop := make(chan struct{})
	var senders sync.WaitGroup
	for k := range 4 {
		name := fmt.Sprint("key", k)
		client := newAPIClient(t)
		client.Timeout = 3 * time.Second
		senders.Go(func() {
			for {
				i := order.number(name, 1)
				body := sendBody(ordered.URL()+"/"+name, fmt.Sprintf(
					`"body":"%s %d ","ordering_key":%q,"on_failure":"skip","idempotency_key":"%s-%d","delivery":{"base_delay_ms":20,"max_delay_ms":100,"max_attempts":50}`, name, i, name, name, i))
				for try := i; ; try++ { // with another node each time, until it is accepted
					if s := sendOnce(c.nodes[try%3].Address, client, c.key, body); s == http.StatusAccepted {
						break
					} else if s != 0 && s != http.StatusServiceUnavailable {
						t.Errorf("%s %d: %d", name, i, s)
					}
				}
				order.acknowledge(name, i, 1)
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}
	begun := c.leader().at(c.key).call(t, "POST", "/v1/dead-letters/replay", fmt.Sprintf(`{"filter":{"target":%q},"rate_per_second":200}`, dead.URL())).want(http.StatusAccepted)
	job := begun["job_id"].(string)
	for i := range randtest.Runs(t, 2) {
		harnesstest.InjectDelay(between(random, 300*time.Millisecond, 900*time.Millisecond))
		n := c.leader()
		if i%2 == 0 {
			n.Kill()
			c.leader()
			n.start()
		} else {
			n.stop()
			c.leader()
			n.start()
		}
		c.leader()
	}
	close(stop)
	senders.Wait()
	until(t, "the job has ended", func() (bool, string) {
		_, text := c.nodes[0].request(http.MethodGet, "/v1/jobs/"+job, c.key, "")
		var j struct {
			Status              string
			Matched, Done, Skip int
		}
		return json.Unmarshal([]byte(text), &j) == nil && j.Status == "done" && j.Matched == deadLetters && j.Done == deadLetters, text
	})
	for k := range 4 {
		name := fmt.Sprint("key", k)
		until(t, "all messages of "+name+" have arrived", func() (bool, string) {
			n := order.pending(name)
			return n == 0, fmt.Sprint(n)
		})
	}
	// A job is done when it has queued its last replay, which is before that replay's attempt.
	until(t, "all replays have ended", func() (bool, string) { return nothingPending(c.leader(), c.key) })
	replays, extra := 0, 0
	dead.mu.Lock()
	for id, attempts := range dead.attempts {
		replayed := 0
		for _, a := range attempts {
			if a.number > 1 {
				replayed++
			}
		}
		if replayed == 0 {
			t.Errorf("%s was not replayed", id)
		}
		replays++
		extra += max(replayed-1, 0)
	}
	dead.mu.Unlock()
	messages, repeated := order.total()
	t.Logf("%d ordered messages, %d repeated; %d of %d replays repeated", messages, repeated, extra, replays)
}

// sendOnce makes one send and returns the status; 0 without a response.
func sendOnce(api string, client *http.Client, key, body string) int {
	resp, _, err := exchange(context.Background(), client, http.MethodPost, "http://"+api+"/v1/send", key, body)
	if err != nil {
		return 0
	}
	return resp.StatusCode
}

// A leader that transfers the leadership waits for its attempts first, so that none is
// repeated.
func TestPlannedTransferRepeatsNothing(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	begun := make(chan struct{}, 64)
	target := startRecorder(t, func(recordedAttempt) int {
		begun <- struct{}{}
		harnesstest.InjectDelay(300 * time.Millisecond) // a slow receiver
		return http.StatusOK
	})
	checked := 0
	for what, change := range map[string]func(n *serverProcess) string{
		"by request": func(n *serverProcess) string {
			_, text := n.request(http.MethodPost, "/v1/cluster/transfer", worldAdminToken, "")
			return text
		},
		"SIGTERM": func(n *serverProcess) string { n.stop(); return "" },
	} {
		n := c.leader()
		before, _ := n.clusterStatus()
		var ids []string
		for range 8 {
			ids = append(ids, n.at(c.key).queue(t, target.URL(), `"body":"x"`))
		}
		for range ids {
			<-begun
		}
		response := change(n)
		leader := c.leader()
		repeated := 0
		for _, id := range ids {
			leader.at(c.key).final(t, id)
			repeated += len(target.attemptsOf(id)) - 1
		}
		after, _ := leader.clusterStatus()
		logs := n.logs()
		planned := leader != n && after.Term == before.Term+1 && !strings.Contains(response, "error") &&
			!strings.Contains(logs, "the new leader may repeat them") && !strings.Contains(logs, "leadership transfer failed")
		if !planned { // on a busy machine
			t.Logf("%s: %d repeated; term %d after term %d: %s", what, repeated, after.Term, before.Term, response)
			continue
		}
		checked++
		if repeated > 0 {
			t.Errorf("%s: %d of %d were repeated", what, repeated, len(ids))
		}
	}
	if checked == 0 {
		t.Error("no transfer went as planned")
	}
}
