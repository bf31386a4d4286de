package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
)

// A flood fills a server's data limit with incompressible batches and records the acknowledged ids.
type flood struct {
	mu   sync.Mutex
	ids  []string
	stop func()
}

func (s *crashServer) startFlood() *flood {
	f := &flood{}
	var sending sync.WaitGroup
	ended := make(chan struct{})
	f.stop = sync.OnceFunc(func() { close(ended); sending.Wait() })
	sending.Go(func() {
		for {
			text := noise(60 << 10)
			lines := batchOf(100, s.target("/flood"), func(i int) string {
				return `"labels":["flood"],"body":"` + text[i:] + `"`
			})
			if status, response := s.call("POST", "/v1/send/batch", lines); status == http.StatusAccepted {
				f.mu.Lock()
				for _, id := range batchIDs(response) {
					if id != "" {
						f.ids = append(f.ids, id)
					}
				}
				f.mu.Unlock()
			}
			select {
			case <-ended:
				return
			default:
			}
		}
	})
	return f
}

var dataBytesMetric = regexp.MustCompile(`(?m)^harepost_data_bytes ([0-9.e+]+)$`)

// exceeds reports whether the server has more data than limit.
func (s *crashServer) exceeds(limit float64) bool {
	_, text := s.server.request("GET", "/metrics", "", "")
	m := dataBytesMetric.FindStringSubmatch(text)
	if m == nil {
		s.t.Fatalf("no metric of the data's size in\n%s", text)
	}
	used, err := strconv.ParseFloat(m[1], 64)
	return err == nil && used > limit
}

// A dropEntry is a log entry about deliveries that were dropped to free space.
type dropEntry struct {
	Msg   string
	Until time.Time // every dropped delivery was accepted before this time
}

// dropEntries returns the drops that the latest run has logged.
func (s *crashServer) dropEntries() (entries []dropEntry) {
	for line := range strings.Lines(s.server.logs()) {
		var e dropEntry
		if strings.Contains(line, "to stay within the data limit") && json.Unmarshal([]byte(line), &e) == nil {
			entries = append(entries, e)
		}
	}
	return entries
}

// The server is killed while it drops the oldest finished deliveries to stay within its data limit.
// Pending deliveries are kept, and a finished delivery may be missing only if it is older than the
// logged cutoff. Dropping resumes after a restart.
func TestKillDuringRetention(t *testing.T) {
	t.Parallel()
	s := startCrashServer(t, "--max-data-bytes", fmt.Sprint(minDataBytes))
	const pending = 50
	waiting := s.sendBatch(batchOf(pending, s.target("/later"), func(i int) string {
		return fmt.Sprintf(`"body":"%d","labels":["pending"],"delay_ms":3600000`, i)
	}))
	f := s.startFlood()
	defer f.stop()
	var dropped time.Time // finished deliveries accepted before this time may be dropped
	passes := 0
	readDrops := func() {
		entries := s.dropEntries()
		passes += len(entries)
		for _, e := range entries {
			if e.Until.After(dropped) {
				dropped = e.Until
			}
		}
	}
	// The data limit is checked once a second, and drops within moments. Half of the kills
	// come at any time after the limit was exceeded; the others right after a pass was
	// logged, while files are being deleted.
	s.repeatKill("the dropping of finished deliveries", 2, func(round int) (inside bool) {
		if round%2 == 0 {
			until(t, "the data exceeds its limit", func() (bool, string) { return s.exceeds(minDataBytes), s.server.logs() })
			s.pauseUpTo(1200 * time.Millisecond)
		} else {
			until(t, "deliveries are dropped", func() (bool, string) { return len(s.dropEntries()) > 0, s.server.logs() })
			s.pauseUpTo(20 * time.Millisecond)
		}
		inside = s.exceeds(minDataBytes)
		s.kill()
		readDrops()
		s.restart()
		return inside
	})
	until(t, "deliveries are dropped after the last kill", func() (bool, string) { return len(s.dropEntries()) > 0, s.server.logs() })
	f.stop()
	s.drain("flood")

	if got := len(s.list(url.Values{"label": {"pending"}, "status": {"queued"}})); got != pending {
		t.Errorf("%d of %d pending deliveries are left", got, pending)
	}
	for _, id := range waiting {
		s.get("/v1/deliveries/" + id)
	}
	missing := 0
	var newest time.Time // acceptance time of the newest missing delivery
	for _, id := range f.ids {
		status, d := s.call("GET", "/v1/deliveries/"+id, "")
		switch {
		case status == http.StatusNotFound:
			missing++
			accepted, err := engine.ParseDeliveryID(id)
			if err != nil {
				t.Fatal(err)
			}
			if accepted.Time().After(newest) {
				newest = accepted.Time()
			}
		case status != http.StatusOK:
			t.Errorf("%s: %d %v", id, status, d)
		}
	}
	s.stopAndCheck()
	// Dropping continued during the reads above. A pass that was killed before it logged its cutoff
	// is covered by the later cutoff of the next pass.
	readDrops()
	if newest.After(dropped) {
		t.Errorf("a delivery accepted at %s is missing, and only those accepted before %s were logged as dropped", newest, dropped)
	}
	t.Logf("%d deliveries were acknowledged, %d of them were dropped, in %d passes that were logged", len(f.ids), missing, passes)
	s.checkArrived(t, "acknowledged, dropped or not", f.ids)
	s.checkRepeats(t)
}
