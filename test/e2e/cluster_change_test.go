package e2e

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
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
	api.call(t, "POST", "/v1/queues", `{"name":"q","paused":true}`).wantCreated()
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
