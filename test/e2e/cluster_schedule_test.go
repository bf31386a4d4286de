package e2e

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

// zoneFile returns a time zone in the TZif format that is a number of seconds ahead of UTC.
func zoneFile(seconds int64) []byte {
	file := append([]byte("TZif"), make([]byte, 32)...)                                       // version 1, without transitions
	file = binary.BigEndian.AppendUint64(file, 1<<32|4)                                       // one type, and four bytes of names
	return append(binary.BigEndian.AppendUint32(file, uint32(seconds)), "\x00\x00TST\x00"...) // no daylight saving; the first name
}

// The leader is killed when the first request of a due second arrives, while it commits the other runs.
func TestLeaderKilledAtTheDueSecondLeavesOneRunOfEachSchedule(t *testing.T) {
	t.Parallel()
	zones := t.TempDir()
	c := newTestCluster(t, 3)
	for _, n := range c.Nodes {
		n.Env = append(n.Env, "ZONEINFO="+zones)
	}
	c.start()
	c.createAccount()
	defer c.logsOnFailure()

	var mu sync.Mutex
	deliveries := map[[2]string]map[string]bool{} // by schedule and planned time
	arrived := make(chan struct{})
	noteArrival := sync.OnceFunc(func() { close(arrived) })
	target := startReceiver(t, func(_ http.ResponseWriter, req *http.Request) {
		noteArrival()
		mu.Lock()
		defer mu.Unlock()
		run := [2]string{req.Header.Get("X-Harepost-Schedule"), req.Header.Get("X-Harepost-Planned-At")}
		if deliveries[run] == nil {
			deliveries[run] = map[string]bool{}
		}
		deliveries[run][req.Header.Get("X-Harepost-Delivery")] = true
	}).URL()

	// A zone whose minutes begin at another second spares the wait for a whole minute. With bodies of
	// this size, the runs take several entries of the log.
	const schedules, bodyBytes = 25, 100_000
	leader := c.leader()
	api := c.others(leader)[0].at(c.key)
	race(schedules, func(i int) {
		send := sendBody(target, fmt.Sprintf(`"body":"%0*d"`, bodyBytes, i))
		api.call(t, "PUT", fmt.Sprint("/v1/schedules/s", i), `{"cron":"0 0 29 2 */7","send":`+send+`}`).wantCreated()
	})
	var due time.Time
	for try, inTime := 0, false; !inTime; try++ { // on a stalled machine, a change can come after the due second
		due = time.Now().Add(2 * time.Second << try).Truncate(time.Second)
		offset, zone := 60-due.Unix()%60, fmt.Sprint("Soon", try)
		must.NoError(t, os.WriteFile(filepath.Join(zones, zone), zoneFile(offset), 0o644))
		change := fmt.Sprintf(`{"cron":"%s *","timezone":%q}`, time.Unix(due.Unix()+offset, 0).UTC().Format("4 15 2 1"), zone)
		race(schedules, func(i int) { api.call(t, "PATCH", fmt.Sprint("/v1/schedules/s", i), change).want(http.StatusOK) })
		inTime = time.Now().Before(due)
	}
	leader = c.leader()
	select {
	case <-arrived:
	case <-time.After(time.Until(due) + time.Minute):
		t.Fatal("no run has arrived")
	}
	leader.Kill()

	planned := due.UTC().Format(time.RFC3339)
	api = c.leader().at(c.key)
	for i := range schedules {
		id := fmt.Sprint("s", i)
		var last map[string]any
		until(t, id+" has run", func() (bool, string) {
			last, _ = api.call(t, "GET", "/v1/schedules/"+id, "").want(http.StatusOK)["last_run"].(map[string]any)
			return last["planned_at"] == planned && last["status"] == "delivered", fmt.Sprint(last)
		})
	}
	until(t, "nothing is pending", func() (bool, string) { return nothingPending(c.leader(), c.key) })
	mu.Lock()
	defer mu.Unlock()
	for i := range schedules {
		if ids := deliveries[[2]string{fmt.Sprint("s", i), planned}]; len(ids) != 1 {
			t.Errorf("s%d has the deliveries %v for %s, want one", i, ids, planned)
		}
	}
}
