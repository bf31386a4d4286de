package e2e

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/harepost/harepost/test/harnesstest"
)

// The leader is killed while a job moves a paused queue to its new receiver.
func TestChangeContinuesUnderTheNextLeader(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	c.start()
	c.createAccount()
	defer c.logsOnFailure()
	var mu sync.Mutex
	var got, want []string
	target := startReceiver(t, func(_ http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		mu.Lock()
		defer mu.Unlock()
		got = append(got, string(body))
	}).URL()

	const old = "http://127.0.0.1:9999/"
	leader := c.leader()
	api := c.others(leader)[0].at(c.key)
	api.call(t, "POST", "/v1/queues", `{"name":"q","paused":true}`).want(http.StatusCreated)
	for i := range 30 {
		want = append(want, fmt.Sprint(i))
		api.call(t, "POST", "/v1/send", sendBody(old, fmt.Sprintf(`"queue":"q","body":"%d"`, i))).want(http.StatusAccepted)
	}
	change := `{"filter":{},"rate_per_second":15,"change":{"replace_prefix":{"from":"` + old + `","to":"` + strings.TrimSuffix(target, "/") + `/"}}}`
	path := fmt.Sprint("/v1/jobs/", api.call(t, "POST", "/v1/deliveries/change", change).want(http.StatusAccepted)["job_id"])
	awaitJob := func(what string, holds func(job map[string]any) bool) {
		until(t, what, func() (bool, string) {
			job := api.call(t, "GET", path, "").want(http.StatusOK)
			return holds(job), fmt.Sprint(job)
		})
	}
	awaitJob("the job has begun", func(job map[string]any) bool { return job["done"] != 0.0 })
	leader.Kill()
	api = c.leader().at(c.key)
	awaitJob("the job is done", func(job map[string]any) bool { return job["status"] == "done" && job["done"] == 30.0 })
	api.call(t, "POST", "/v1/queues/q/resume", "").want(http.StatusOK)
	until(t, "nothing is pending", func() (bool, string) { return nothingPending(c.leader(), c.key) })
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(slices.Compact(got), want) {
		t.Errorf("the new receiver got %v", got)
	}
}

// A node of release 0.6.0 cannot apply a manual attempt of a send, and must never get one.
func TestOlderReleaseDelaysKeepingRetriesUntilItsLastNodeIsUpgraded(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	old, upgraded := c.nodes[2], c.nodes[2].Program
	old.Program = []string{harnesstest.Released(t, "0.6.0")}
	c.start()
	c.createAccount()
	defer c.logsOnFailure()
	if c.leader() != c.nodes[0] {
		c.transfer(c.nodes[0])
	}
	api := c.nodes[0].at(c.key)
	target := startReceiver(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }).URL()
	send := sendBody(target, `"delivery":{"max_attempts":2},"retry_delay":"3600000"`)
	path := fmt.Sprint("/v1/deliveries/", api.call(t, "POST", "/v1/send", send).want(http.StatusAccepted)["queue_id"])
	awaitAttempts := func(n int) (planned any) {
		until(t, fmt.Sprint(n, " attempts"), func() (bool, string) {
			d := api.call(t, "GET", path, "").want(http.StatusOK)
			planned = d["next_attempt_at"]
			return len(d["attempts"].([]any)) == n && d["status"] == "retrying", fmt.Sprint(d)
		})
		return planned
	}
	planned := awaitAttempts(1)

	for route, body := range map[string]string{path + "/run": `{"keep_retries":true}`, "/v1/deliveries/change": `{"filter":{},"change":{"keep_retries":true}}`} {
		refusal := api.call(t, "POST", route, body).want(http.StatusConflict)
		if !strings.Contains(fmt.Sprint(refusal), "node "+old.ID) {
			t.Errorf("%s: the refusal does not name the old node: %v", route, refusal)
		}
	}
	c.catchUp()

	old.Kill()
	old.Program = upgraded
	c.start()
	until(t, "the attempt is accepted", func() (bool, string) {
		r := api.call(t, "POST", path+"/run", `{"keep_retries":true}`)
		return r.status == http.StatusAccepted, fmt.Sprint(r)
	})
	awaitAttempts(2)
	c.transfer(old)
	if got := awaitAttempts(2); got != planned {
		t.Errorf("the upgraded node plans the retry for %v, want %v", got, planned)
	}
}

// A node of release 0.7.0 would keep the additional attempt that a later time withdraws.
func TestOlderReleaseDelaysWithdrawingAnAttemptUntilItsLastNodeIsUpgraded(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	old, upgraded := c.nodes[2], c.nodes[2].Program
	old.Program = []string{harnesstest.Released(t, "0.7.0")}
	c.start()
	c.createAccount()
	defer c.logsOnFailure()
	if c.leader() != c.nodes[0] {
		c.transfer(c.nodes[0])
	}
	api := c.nodes[0].at(c.key)
	send := sendBody(startReceiver(t, func(http.ResponseWriter, *http.Request) {}).URL(), `"flow_key":"held","delay_ms":3600000`)
	path := fmt.Sprint("/v1/deliveries/", api.call(t, "POST", "/v1/send", send).want(http.StatusAccepted)["queue_id"])
	api.call(t, "POST", "/v1/destinations/flow:held/pause", "").want(http.StatusOK)
	await := func(method, path, body, want string) {
		t.Helper()
		until(t, method+" "+path+" has "+want, func() (bool, string) {
			got := string(api.call(t, method, path, body).body)
			return strings.Contains(got, want), got
		})
	}
	await("POST", path+"/run", `{"keep_retries":true}`, `"queue_id"`)

	const later = `{"delay_ms":7200000}`
	await("PATCH", path, later, "node "+old.ID)
	job := api.call(t, "POST", "/v1/deliveries/change", `{"filter":{},"change":`+later+`}`).want(http.StatusAccepted)
	await("GET", fmt.Sprint("/v1/jobs/", job["job_id"]), "", `"skipped":1`)
	c.catchUp()

	old.Kill()
	old.Program = upgraded
	c.start()
	await("PATCH", path, later, `"queue_id"`)
	planned := api.call(t, "GET", path, "").want(http.StatusOK)["next_attempt_at"]
	c.transfer(old)
	await("GET", path, "", fmt.Sprintf(`"next_attempt_at":%q`, planned))
}
