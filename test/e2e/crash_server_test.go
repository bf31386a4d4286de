package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/randtest"
)

// A crashServer is a server that is killed in the middle of operations and started again
// on the same directory and port. Its attemptRecorder is the target of its deliveries.
type crashServer struct {
	*attemptRecorder
	t      *testing.T
	random *rand.Rand
	server *serverProcess
	key    string
	api    *http.Client
}

// startCrashServer starts the server. Its target responds to requests for /dead with 410,
// and to all others with 200.
func startCrashServer(t *testing.T, flags ...string) *crashServer {
	t.Helper()
	return startCrashServerFor(t, startRecorder(t, func(a recordedAttempt) int {
		if a.path == "/dead" {
			return http.StatusGone
		}
		return http.StatusOK
	}), flags...)
}

func startCrashServerFor(t *testing.T, r *attemptRecorder, flags ...string) *crashServer {
	t.Helper()
	flags = append([]string{"--dev", "--max-in-flight", "64", "--destination-concurrency", "64"}, flags...)
	s := &crashServer{attemptRecorder: r, t: t, random: randtest.Source(t), server: newServer(t, flags...), api: newAPIClient(t)}
	s.restart()
	s.key = s.server.devKey()
	return s
}

// target returns the URL of a path of the target.
func (s *crashServer) target(path string) string { return s.attemptRecorder.URL() + path }

// restart starts the server's next run.
func (s *crashServer) restart() {
	s.t.Helper()
	s.run.Add(1)
	s.server.start()
}

// kill ends a run with SIGKILL. When it returns, all attempts of that run are recorded.
func (s *crashServer) kill() {
	s.t.Helper()
	s.server.Kill()
	s.settle()
}

// restartAndKill starts the server and kills it after a delay. It reports whether the kill came
// before the server was ready.
func (s *crashServer) restartAndKill(after time.Duration) (early bool) {
	s.t.Helper()
	s.run.Add(1)
	s.server.startAndKill(after)
	s.settle()
	return !strings.Contains(s.server.logs(), `"serving"`)
}

// pauseUpTo waits for a random time to vary the timing of a kill.
func (s *crashServer) pauseUpTo(limit time.Duration) {
	harnesstest.InjectDelay(time.Duration(s.random.Int64N(max(int64(limit), 1))))
}

// maxMisses bounds the rounds that repeatKill adds until a kill falls inside the operation.
const maxMisses = 20

// repeatKill runs a kill experiment [randtest.Runs] times, and then further times if necessary
// until a kill has interrupted the operation.
func (s *crashServer) repeatKill(operation string, normal int, experiment func(round int) (inside bool)) {
	s.t.Helper()
	rounds, round, hits := randtest.Runs(s.t, normal), 0, 0
	for ; round < rounds || hits == 0 && round < rounds+maxMisses; round++ {
		if experiment(round) {
			hits++
		}
		if s.t.Failed() {
			s.t.Fatalf("in round %d of %s", round, operation)
		}
	}
	s.t.Logf("%d of %d kills fell inside %s", hits, round, operation)
	if hits == 0 {
		s.t.Errorf("no kill fell inside %s, so this test checked nothing", operation)
	}
}

// A callResult is the outcome of a request.
type callResult struct {
	status   int // 0: no response
	response map[string]any
	written  bool // the whole request was handed to the kernel
}

// call makes one request.
func (s *crashServer) call(method, path, body string) (status int, response map[string]any) {
	r := s.callAs(s.key, method, path, body, nil)
	return r.status, r.response
}

// callAs makes one request with an account's key. If written is not nil, it is closed when the
// request has been written to the socket or the write has failed.
func (s *crashServer) callAs(key, method, path, body string, written chan<- struct{}) (r callResult) {
	var wrote atomic.Bool
	report := sync.OnceFunc(func() {
		if written != nil {
			close(written)
		}
	})
	defer report()
	ctx := httptrace.WithClientTrace(s.t.Context(), &httptrace.ClientTrace{WroteRequest: func(info httptrace.WroteRequestInfo) {
		wrote.Store(info.Err == nil)
		report()
	}})
	var headers []string
	if strings.HasPrefix(path, "/v1/send/batch") {
		headers = []string{linesContent}
	}
	resp, b, err := exchange(ctx, s.api, method, s.server.Server.URL()+path, key, body, headers...)
	if err != nil || json.Unmarshal(b, &r.response) != nil {
		return callResult{written: resp != nil || wrote.Load()}
	}
	r.status, r.written = resp.StatusCode, true
	return r
}

// callUntil repeats a request until ok accepts the response.
func (s *crashServer) callUntil(method, path, body string, ok func(status int, response map[string]any) bool) (response map[string]any) {
	s.t.Helper()
	until(s.t, method+" "+path+" has the expected response", func() (bool, string) {
		var status int
		status, response = s.call(method, path, body)
		return status != 0 && ok(status, response), fmt.Sprint(status, " ", response)
	})
	return response
}

// get reads a resource that must exist.
func (s *crashServer) get(path string) map[string]any {
	s.t.Helper()
	return s.callUntil("GET", path, "", func(status int, _ map[string]any) bool { return status == http.StatusOK })
}

// batchOf returns n sends as lines of JSON, each with fields of its own.
func batchOf(n int, target string, fields func(i int) string) string {
	var b bytes.Buffer
	for i := range n {
		fmt.Fprintln(&b, sendBody(target, fields(i)))
	}
	return b.String()
}

// batchIDs returns the ids in the response to a batch; "" for sends that were refused.
func batchIDs(response map[string]any) (ids []string) {
	results, _ := response["results"].([]any)
	for _, r := range results {
		id, _ := r.(map[string]any)["queue_id"].(string)
		ids = append(ids, id)
	}
	return ids
}

// sendBatch sends a batch, retrying until it gets a response, and returns the ids. Every send must
// be accepted.
func (s *crashServer) sendBatch(lines string) (ids []string) {
	s.t.Helper()
	response := s.callUntil("POST", "/v1/send/batch", lines, func(status int, _ map[string]any) bool { return status == http.StatusAccepted })
	ids = batchIDs(response)
	if len(ids) != strings.Count(lines, "\n") || slices.Contains(ids, "") {
		s.t.Fatalf("refused: %.500v", response)
	}
	return ids
}

// watchDelivered records which deliveries the API shows as delivered, until stop is called.
func (s *crashServer) watchDelivered() (stop func()) {
	var watching sync.WaitGroup
	ended := make(chan struct{})
	watching.Go(func() {
		for {
			_, page := s.call("GET", "/v1/deliveries?status=delivered&limit=100", "")
			s.markShown(idsOnPage(page))
			select {
			case <-time.After(2 * time.Millisecond):
			case <-ended:
				return
			}
		}
	})
	return sync.OnceFunc(func() { close(ended); watching.Wait() })
}

func idsOnPage(page map[string]any) (ids []string) {
	rows, _ := page["data"].([]any)
	for _, row := range rows {
		ids = append(ids, row.(map[string]any)["queue_id"].(string))
	}
	return ids
}

// list returns the ids on all pages of a list.
func (s *crashServer) list(query url.Values) (ids []string) {
	s.t.Helper()
	query.Set("limit", "100")
	for {
		page := s.get("/v1/deliveries?" + query.Encode())
		ids = append(ids, idsOnPage(page)...)
		next, more := page["next_cursor"].(string)
		if !more {
			return ids
		}
		query.Set("cursor", next)
	}
}

// drain waits until no delivery with these labels is queued or retrying.
func (s *crashServer) drain(labels ...string) {
	s.t.Helper()
	for _, status := range []string{"queued", "retrying"} {
		query := url.Values{"limit": {"1"}, "status": {status}}
		for _, label := range labels {
			query.Set("label", label)
		}
		s.callUntil("GET", "/v1/deliveries?"+query.Encode(), "", func(code int, page map[string]any) bool {
			return code == http.StatusOK && len(page["data"].([]any)) == 0
		})
	}
}

// stopAndCheck stops the server with SIGTERM and has `harepost check` read its directory.
func (s *crashServer) stopAndCheck() {
	s.t.Helper()
	s.server.stop()
	newUser(s.t, s.server.URL, s.key).prints("sound", exitOK, "check", s.server.DataDir)
}
