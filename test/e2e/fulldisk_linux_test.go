package e2e

import (
	"encoding/json"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/randtest"
)

func TestBacklogThatFillsTheDiskDrains(t *testing.T) {
	t.Parallel()
	fullDiskCase{diskMiB: 64, bodyBytes: 4 << 10, targets: 1, ending: endDelivered, restart: true}.run(t)
}

// The first start after an upgrade writes to the log, to put its protocol version into effect.
func TestBacklogThatFillsTheDiskDrainsAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	fullDiskCase{diskMiB: 64, bodyBytes: 4 << 10, targets: 1, ending: endDelivered, restart: true, filledBy: harnesstest.LastReleased(t)}.run(t)
}

// `make full-disk` runs this with more disks.
func TestFullDiskCampaign(t *testing.T) {
	t.Parallel()
	parent := t
	randtest.Each(t, 2, func(t *testing.T, seed uint64) {
		if t != parent { // a repeated seed has no subtest
			t.Parallel()
		}
		r := rand.New(rand.NewPCG(seed, 0))
		fullDiskCase{
			diskMiB:   randtest.Number(t, "HAREPOST_DISK_MIB", 32+r.IntN(96)),
			bodyBytes: (600 + r.IntN(400)) << r.IntN(9), // up to 1 KiB a body is stored in its row
			targets:   1 + r.IntN(8),
			ending:    []backlogEnding{endDelivered, endDelivered, endCanceled, endPurged}[r.IntN(4)],
			restart:   r.IntN(2) == 0,
		}.run(t)
	})
}

// A backlogEnding is how the deliveries of a backlog finish.
type backlogEnding string

const (
	endDelivered backlogEnding = "delivered"
	endCanceled  backlogEnding = "canceled"
	endPurged    backlogEnding = "rejected and purged"
)

// A fullDiskCase fills a disk with deliveries to targets that are down, and then finishes them.
type fullDiskCase struct {
	diskMiB, bodyBytes, targets int
	ending                      backlogEnding
	restart                     bool   // while the disk is full
	filledBy                    string // the program before the restart; empty: this one
}

func (c fullDiskCase) run(t *testing.T) {
	t.Logf("%+v", c)
	target := recoveringTarget{arrivals: map[string]int{}}
	urls := make([]string, c.targets)
	for i := range urls {
		urls[i] = startReceiver(t, target.handle).URL()
	}
	disk := newSmallDisk(t, c.diskMiB)
	s := disk.newServer("--breaker-failures", "10") // the default: no delivery runs out of attempts
	current := s.Program
	if c.filledBy != "" {
		s.Program = disk.command(c.filledBy)
	}
	s.start()
	key := s.devKey()
	ids := c.fill(t, s, key, urls)
	percent := 100 * len(ids) * c.bodyBytes / (c.diskMiB << 20)
	t.Logf("%d sends were accepted, their bodies are %d %% of the disk", len(ids), percent)
	if percent < 10 {
		t.Errorf("sends are refused too early\n%s", s.logs())
	}
	if c.restart {
		s.stop()
		s.Program = current
		s.start()
	}
	startJob := func(method, path, body string) {
		if status, text := s.request(method, path, key, body); status != http.StatusAccepted {
			t.Fatalf("%s %s: %d %s", method, path, status, text)
		}
	}
	wantArrivals := 1
	switch c.ending {
	case endDelivered:
		target.status.Store(http.StatusOK)
	case endPurged:
		target.status.Store(http.StatusBadRequest)
	case endCanceled:
		wantArrivals = 0
		startJob(http.MethodPost, "/v1/deliveries/cancel", `{"filter":{}}`)
	}
	for pending := ""; pending != "0"; { // each step has its own time limit
		until(t, "the backlog shrinks", func() (bool, string) {
			before := pending
			_, text := s.request(http.MethodGet, "/metrics", "", "")
			_, text, _ = strings.Cut(text, "\nharepost_deliveries_pending ")
			pending, _, _ = strings.Cut(text, "\n")
			return pending != before, pending + " are pending\n" + s.logs()
		})
	}
	if c.ending == endPurged {
		startJob(http.MethodDelete, "/v1/dead-letters?all=true", "")
		until(t, "the dead letters are purged", func() (bool, string) {
			_, text := s.request(http.MethodGet, "/v1/dead-letters?limit=1", key, "")
			return strings.Contains(text, `"data":[]`), text + s.logs()
		})
	}
	s.waitAccepts(key)
	s.stop()
	if strings.Contains(s.logs(), ".sst: no space left") { // a compaction may wait, but no write may fail
		t.Errorf("the reserve was used up\n%s", s.logs())
	}
	target.mu.Lock()
	defer target.mu.Unlock()
	for _, id := range ids {
		if n := target.arrivals[id]; n != wantArrivals {
			t.Fatalf("%s arrived %d times, want %d", id, n, wantArrivals)
		}
	}
}

// fill sends until the server has refused every send for two disk checks. It returns the ids of the
// accepted sends.
func (c fullDiskCase) fill(t *testing.T, s *serverProcess, key string, urls []string) (ids []string) {
	sends := make([]string, max(128<<10/c.bodyBytes, 1))
	for {
		began, full := time.Now(), false
		until(t, "the server is ready or stays full", func() (bool, string) {
			_, text := s.request(http.MethodGet, "/readyz", "", "")
			if strings.Contains(text, `"accepting_sends":true`) {
				return true, ""
			}
			full = time.Since(began) > 2500*time.Millisecond && strings.Contains(s.logs(), "the disk is full")
			return full, text + s.logs()
		})
		if full {
			return ids
		}
		for i := range sends {
			sends[i] = sendBody(urls[(len(ids)+i)%len(urls)], `"delivery":{"max_attempts":25,"max_delay_ms":5000,"timeout_ms":30000},"body":"`+noise(c.bodyBytes)+`"`)
		}
		status, text := s.request(http.MethodPost, "/v1/send/batch", key, "["+strings.Join(sends, ",")+"]")
		var response struct {
			Results []struct {
				ID     string `json:"queue_id"`
				Status any
			}
		}
		if err := json.Unmarshal([]byte(text), &response); err != nil || status != http.StatusAccepted && status != http.StatusServiceUnavailable {
			t.Fatalf("batch: %d %.500s\n%s", status, text, s.logs())
		}
		for _, r := range response.Results {
			if r.ID != "" {
				ids = append(ids, r.ID)
			} else if r.Status != float64(http.StatusServiceUnavailable) {
				t.Fatalf("batch: %.500s", text)
			}
		}
	}
}

// A recoveringTarget fails every request until it is given a status.
type recoveringTarget struct {
	status atomic.Int64

	mu       sync.Mutex
	arrivals map[string]int // by delivery id, counted once the status is set
}

func (r *recoveringTarget) handle(w http.ResponseWriter, req *http.Request) {
	status := int(r.status.Load())
	if _, err := io.Copy(io.Discard, req.Body); err != nil || status == 0 {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.arrivals[req.Header.Get("X-Harepost-Delivery")]++
	w.WriteHeader(status)
}
