package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
)

// A batchLedger records the delivery ids of batched sends. Each send's body is its name.
type batchLedger struct {
	t  *testing.T
	mu sync.Mutex

	ids     map[string]string // by name, as acknowledged
	unknown map[string]bool   // batches without a response
	took    time.Duration     // duration of the last request that got a response
}

func sendName(batch string, i int) string { return fmt.Sprintf("%s/%d", batch, i) }

// acknowledge records the ids of a batch, which must be the same each time.
func (l *batchLedger) acknowledge(batch string, ids []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.unknown, batch)
	for i, id := range ids {
		name := sendName(batch, i)
		if known := l.ids[name]; known != "" && known != id {
			l.t.Errorf("%s was acknowledged as %s and as %s", name, known, id)
		}
		l.ids[name] = id
	}
}

// Every send of an acknowledged batch is delivered despite kills. Retrying a batch whose outcome is
// unknown creates no duplicates.
func TestKillDuringBatches(t *testing.T) {
	t.Parallel()
	s := startCrashServer(t)
	const batches, size = 8, 200
	ledger := &batchLedger{t: t, ids: map[string]string{}, unknown: map[string]bool{}}
	// Half of the batches have idempotency keys, and are repeated until they were
	// acknowledged twice.
	lines := func(batch string, keyed bool) string {
		return batchOf(size, s.target("/in"), func(i int) string {
			fields := fmt.Sprintf(`"body":%q,"delivery":{"max_attempts":1}`, sendName(batch, i))
			if keyed {
				fields += fmt.Sprintf(`,"idempotency_key":%q`, sendName(batch, i))
			}
			return fields
		})
	}
	took := 10 * time.Millisecond // duration of one batch; initially a guess
	s.repeatKill("a batch", 6, func(round int) bool {
		stop := s.watchDelivered()
		defer stop()
		var load sync.WaitGroup
		cut := make(chan string, batches) // batches without a response
		restarted := make(chan struct{})
		for b := range batches {
			batch, keyed := fmt.Sprintf("r%d-b%d", round, b), b%2 == 0
			delay := time.Duration(s.random.Int64N(int64(took)))
			load.Go(func() {
				harnesstest.InjectDelay(delay)
				began := time.Now()
				r := s.callAs(s.key, "POST", "/v1/send/batch", lines(batch, keyed), nil)
				switch {
				case r.status == http.StatusAccepted:
					ledger.acknowledge(batch, batchIDs(r.response))
					ledger.mu.Lock()
					ledger.took = time.Since(began)
					ledger.mu.Unlock()
				case r.status != 0:
					t.Errorf("%s: %d %v", batch, r.status, r.response)
				default:
					ledger.mu.Lock()
					ledger.unknown[batch] = true
					ledger.mu.Unlock()
					if r.written {
						cut <- batch
					}
				}
				<-restarted
				for range 2 {
					if keyed {
						ledger.acknowledge(batch, s.sendBatch(lines(batch, true)))
					}
				}
			})
		}
		s.pauseUpTo(2 * took)
		s.kill()
		s.restart()
		close(restarted)
		stop()
		load.Wait()
		took = min(max(ledger.took, time.Millisecond), time.Second)
		return len(cut) > 0
	})
	s.drain()
	s.checkRepeats(t)
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, id := range ledger.ids {
		if len(s.attempts[id]) == 0 {
			t.Errorf("%s was acknowledged as %s and never arrived", name, id)
		}
	}
	arrived, accepted := map[string]string{}, map[string]int{} // ids by name; sends by batch without a response
	for id, attempts := range s.attempts {
		name := attempts[0].text
		batch, _, _ := strings.Cut(name, "/")
		switch {
		case arrived[name] != "":
			t.Errorf("%s became two deliveries, %s and %s", name, arrived[name], id)
		case ledger.ids[name] != "" && ledger.ids[name] != id:
			t.Errorf("%s was acknowledged as %s and arrived as %s", name, ledger.ids[name], id)
		case ledger.ids[name] == "" && !ledger.unknown[batch]:
			t.Errorf("%s arrived as %s, and its batch was acknowledged without it", name, id)
		case ledger.ids[name] == "":
			accepted[batch]++
		}
		arrived[name] = id
	}
	t.Logf("%d sends were acknowledged; of %d batches without a response these were accepted: %v", len(ledger.ids), len(ledger.unknown), accepted)
}
