package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/randtest"
)

// A bulkJob is a bulk operation, as the API shows it.
type bulkJob struct {
	s        *crashServer
	id, path string
	done     float64 // as last read
}

// startJob starts a bulk operation.
func (s *crashServer) startJob(method, path, body string) *bulkJob {
	s.t.Helper()
	j := s.callUntil(method, path, body, func(status int, _ map[string]any) bool { return status == http.StatusAccepted })
	id := j["job_id"].(string)
	return &bulkJob{s: s, id: id, path: "/v1/jobs/" + id}
}

// waitProgress waits until the job makes progress and reports whether it is still running.
func (b *bulkJob) waitProgress() bool {
	b.s.t.Helper()
	for deadline := time.Now().Add(cmdtest.Timeout); time.Now().Before(deadline); {
		status, j := b.s.call("GET", b.path, "")
		if status != http.StatusOK {
			continue
		}
		if j["status"] != "running" {
			return false
		}
		done, matched := j["done"].(float64), j["matched"]
		if matched != nil && done > b.done && done < matched.(float64) {
			b.done = done
			return true
		}
	}
	b.s.t.Fatalf("%s makes no progress after %v", b.id, b.done)
	return false
}

// killServer kills the server after the job has made progress, restarts it, and checks that no
// progress was lost. It reports whether the kill interrupted the job, that is, whether the job had
// begun and its end had not been logged.
func (b *bulkJob) killServer(delay time.Duration) (inside bool) {
	b.s.t.Helper()
	inside = b.waitProgress()
	b.s.pauseUpTo(delay)
	b.s.kill()
	inside = inside && !b.loggedEnd()
	b.s.restart()
	if done := b.s.get(b.path)["done"].(float64); done < b.done {
		b.s.t.Errorf("%s had done %v before the kill, and %v after it", b.id, b.done, done)
	}
	return inside
}

// loggedEnd reports whether the newest run has logged the job's end.
func (b *bulkJob) loggedEnd() bool {
	for line := range strings.Lines(b.s.server.logs()) {
		if strings.Contains(line, `"job ended"`) && strings.Contains(line, b.id) {
			return true
		}
	}
	return false
}

// waitDone waits for the job to finish and checks that it processed every match and skipped none.
func (b *bulkJob) waitDone(matched int) {
	b.s.t.Helper()
	j := b.s.callUntil("GET", b.path, "", func(status int, j map[string]any) bool { return status == http.StatusOK && j["status"] != "running" })
	if want := float64(matched); j["status"] != "done" || j["matched"] != want || j["done"] != want || j["skipped"] != 0.0 {
		b.s.t.Errorf("want %d processed, got %v", matched, j)
	}
}

// sendInBackground sends deliveries sequentially to a path of the target until stop is called. stop
// returns the acknowledged ids.
func (s *crashServer) sendInBackground(senders int, path string) (stop func() []string) {
	var (
		mu      sync.Mutex
		ids     []string
		sending sync.WaitGroup
	)
	ended := make(chan struct{})
	for i := range senders {
		sending.Go(func() {
			for n := 0; ; n++ {
				r := s.callAs(s.key, "POST", "/v1/send", sendBody(s.target(path), fmt.Sprintf(`"body":"fresh %d-%d"`, i, n)), nil)
				switch {
				case r.status == http.StatusAccepted:
					mu.Lock()
					ids = append(ids, r.response["queue_id"].(string))
					mu.Unlock()
				case r.status != 0:
					s.t.Errorf("a fresh send: %d %v", r.status, r.response)
				}
				select {
				case <-time.After(5 * time.Millisecond):
				case <-ended:
					return
				}
			}
		})
	}
	return sync.OnceValue(func() []string {
		close(ended)
		sending.Wait()
		return ids
	})
}

// A bulk replay resumes after a kill. Each delivery is replayed once with its original attempt
// limit, and new sends are delivered during the replay.
func TestKillDuringABulkReplay(t *testing.T) {
	t.Parallel()
	const maxAttempts, attempts = 3, 5 // three before the replay and two after it
	s := startCrashServerFor(t, startRecorder(t, func(a recordedAttempt) int {
		if strings.HasPrefix(a.path, "/replayed/") && a.number < attempts {
			return http.StatusInternalServerError // the server would send more slowly after a 503
		}
		return http.StatusOK
	}))
	kills := randtest.Runs(t, 3)
	n := max(600, 120*kills) // three steps of the job for each kill
	var batch strings.Builder
	for i := range n { // separate URLs, because one URL that fails this often would be throttled
		batch.WriteString(sendBody(s.target(fmt.Sprintf("/replayed/%d", i)),
			fmt.Sprintf(`"body":"%d","delivery":{"max_attempts":%d,"backoff":"fixed","jitter":"none","base_delay_ms":100}`, i, maxAttempts)) + "\n")
	}
	ids := s.sendBatch(batch.String())
	s.drain()
	stop := s.sendInBackground(4, "/fresh")
	defer stop()
	stopWatching := s.watchDelivered()
	defer stopWatching()
	job := s.startJob("POST", "/v1/dead-letters/replay", `{"filter":{},"rate_per_second":400}`)
	hits := 0
	for hits < kills && job.killServer(50*time.Millisecond) {
		hits++
	}
	t.Logf("%d kills fell inside one replay of %d", hits, n)
	if hits == 0 {
		t.Error("no kill fell inside the replay, so this test checked nothing")
	}
	job.waitDone(n)
	fresh := stop()
	s.drain()
	stopWatching()
	s.checkRepeats(t)
	s.checkArrived(t, "sent during the replay", fresh)
	for _, id := range ids {
		d := s.get("/v1/deliveries/" + id)
		if made, _ := d["attempts"].([]any); d["status"] != "delivered" || len(made) != attempts {
			t.Fatalf("%s is %v after %d attempts, want delivered after %d", id, d["status"], len(made), attempts)
		}
		arrived := map[int]bool{}
		for _, a := range s.attemptsOf(id) {
			arrived[a.number] = true
		}
		if len(arrived) != attempts {
			t.Errorf("%s: of %d attempts these arrived: %v", id, attempts, arrived)
		}
	}
	for _, id := range fresh {
		if d := s.get("/v1/deliveries/" + id); d["status"] != "delivered" {
			t.Errorf("sent during the replay: %v", d)
		}
	}
	s.stopAndCheck()
}

// sample returns at most n of the ids.
func sample(random *rand.Rand, ids []string, n int) (drawn []string) {
	for _, i := range random.Perm(len(ids))[:min(n, len(ids))] {
		drawn = append(drawn, ids[i])
	}
	return drawn
}

// A purge resumes after a kill and deletes exactly the deliveries that match its filter.
func TestKillDuringAPurge(t *testing.T) {
	t.Parallel()
	s := startCrashServer(t)
	const n = 4000
	spared, kept := map[string]bool{}, []string{}
	s.repeatKill("a purge", 3, func(round int) bool {
		// Every fiftieth delivery has a different label.
		ids := s.sendBatch(batchOf(n, s.target("/dead"), func(i int) string {
			label := fmt.Sprintf("round-%d", round)
			if i%50 == 0 {
				label = "spared"
			}
			return fmt.Sprintf(`"body":"%d","labels":[%q]`, i, label)
		}))
		kept = append(kept, s.sendBatch(batchOf(10, s.target("/kept"), func(i int) string { return fmt.Sprintf(`"body":"%d"`, i) }))...)
		s.drain()
		var purged []string
		for i, id := range ids {
			if i%50 == 0 {
				spared[id] = true
			} else {
				purged = append(purged, id)
			}
		}
		query, matched := fmt.Sprintf("label=round-%d", round), len(purged)
		if round%2 == 1 { // purge everything
			query, matched = "all=true", matched+len(spared)
			for id := range spared {
				purged = append(purged, id)
			}
			clear(spared)
		}
		job := s.startJob("DELETE", "/v1/dead-letters?"+query, "")
		inside := job.killServer(3 * time.Millisecond)
		job.waitDone(matched)
		for _, id := range sample(s.random, purged, 100) {
			if status, d := s.call("GET", "/v1/deliveries/"+id, ""); status != http.StatusNotFound {
				t.Errorf("a purged delivery still exists: %d %v", status, d)
			}
		}
		left := s.list(url.Values{"status": {"rejected"}})
		for _, id := range left {
			if !spared[id] {
				t.Errorf("left after a purge of %s: %s", query, id)
			}
		}
		if len(left) != len(spared) {
			t.Errorf("%d are left after a purge of %s, want %d", len(left), query, len(spared))
		}
		return inside
	})
	for _, id := range kept {
		if d := s.get("/v1/deliveries/" + id); d["status"] != "delivered" {
			t.Errorf("delivered before the purge, and now %v", d)
		}
	}
	s.stopAndCheck()
}

// A bulk cancellation resumes after a kill. Matching deliveries are never sent, and the others are
// unchanged.
func TestKillDuringACancellation(t *testing.T) {
	t.Parallel()
	s := startCrashServer(t)
	const n, beside = 4000, 20
	var queued []string
	s.repeatKill("a cancellation", 3, func(round int) bool {
		label := fmt.Sprintf("round-%d", round)
		later := func(label string) func(int) string {
			return func(i int) string { return fmt.Sprintf(`"body":"%d","labels":[%q],"delay_ms":3600000`, i, label) }
		}
		queued = append(queued, s.sendBatch(batchOf(beside, s.target("/stays"), later("stays")))...)
		s.sendBatch(batchOf(n, s.target("/cancelled"), later(label)))
		queued = append(queued, s.sendBatch(batchOf(beside, s.target("/stays"), later("stays")))...)

		job := s.startJob("POST", "/v1/deliveries/cancel", fmt.Sprintf(`{"filter":{"label":%q}}`, label))
		inside := job.killServer(3 * time.Millisecond)
		job.waitDone(n)
		if got := len(s.list(url.Values{"status": {"canceled"}, "label": {label}})); got != n {
			t.Errorf("%d of %d are canceled", got, n)
		}
		s.drain(label)
		return inside
	})
	for _, id := range queued {
		if d := s.get("/v1/deliveries/" + id); d["status"] != "queued" {
			t.Errorf("the cancellation changed a delivery outside its filter: %v", d)
		}
	}
	if n := s.deliveries(); n > 0 {
		t.Errorf("%d deliveries were sent that are canceled or due in an hour", n)
	}
	s.stopAndCheck()
}

// The deletion of a queue finishes after a kill, without another call.
func TestKillDuringTheDeletionOfAQueue(t *testing.T) {
	t.Parallel()
	s := startCrashServer(t)
	const n = 8000
	s.repeatKill("the deletion of a queue", 1, func(round int) bool {
		name := fmt.Sprintf("round-%d", round)
		s.callUntil("POST", "/v1/queues", fmt.Sprintf(`{"name":%q,"paused":true}`, name), func(status int, _ map[string]any) bool { return status/100 == 2 })
		for range 2 {
			s.sendBatch(batchOf(n/2, s.target("/deleted"), func(i int) string { return fmt.Sprintf(`"body":"%d","queue":%q`, i, name) }))
		}
		var call sync.WaitGroup
		call.Go(func() { s.call("DELETE", "/v1/queues/"+name+"?cancel=true", "") })
		var jobs []any
		for deadline := time.Now().Add(cmdtest.Timeout); len(jobs) <= round; jobs = s.get("/v1/jobs")["data"].([]any) {
			if time.Now().After(deadline) {
				t.Fatal("the deletion has started no job")
			}
		}
		id := jobs[0].(map[string]any)["job_id"].(string)
		job := &bulkJob{s: s, id: id, path: "/v1/jobs/" + id}
		inside := job.killServer(time.Millisecond)
		call.Wait()
		job.waitDone(n)
		if status, q := s.call("GET", "/v1/queues/"+name, ""); status != http.StatusNotFound || s.get(job.path)["deletes_queue"] != true {
			t.Errorf("after %v, the queue is %d %v", s.get(job.path), status, q)
		}
		return inside
	})
	if n := s.deliveries(); n > 0 {
		t.Errorf("%d deliveries of a deleted queue were sent", n)
	}
	s.stopAndCheck()
}
