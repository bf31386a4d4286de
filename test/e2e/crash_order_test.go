package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/randtest"
)

// An orderChecker numbers the messages of each ordering key and checks the order of their attempts.
type orderChecker struct {
	t *testing.T

	mu     sync.Mutex
	random *rand.Rand
	keys   map[string]*orderedKey
	faults int
}

type orderedKey struct {
	sent         int          // the last number
	acknowledged map[int]bool // by number
	latest       int          // the last number that was attempted
	finished     map[int]int  // how often each was accepted or permanently rejected
}

func newOrderChecker(t *testing.T) *orderChecker {
	return &orderChecker{t: t, random: randtest.Source(t), keys: map[string]*orderedKey{}}
}

func (c *orderChecker) keyLocked(name string) *orderedKey {
	k := c.keys[name]
	if k == nil {
		k = &orderedKey{acknowledged: map[int]bool{}, finished: map[int]int{}}
		c.keys[name] = k
	}
	return k
}

// isRejected reports whether the target permanently rejects message n. Such a message is sent with
// on_failure skip.
func isRejected(n int) bool { return n%10 == 0 }

// respond handles an attempt at the target. The messages of a key must be attempted in order; after
// a crash only the last attempted message may be repeated.
func (c *orderChecker) respond(a recordedAttempt) int {
	name, number, _ := strings.Cut(a.text, " ")
	var n int
	if _, err := fmt.Sscan(number, &n); err != nil {
		c.t.Errorf("%q arrived and was never sent", a.text)
		return http.StatusOK
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.keyLocked(name)
	if n < k.latest {
		if c.faults++; c.faults <= 10 {
			c.t.Errorf("attempt %d of message %d of %s came after message %d", a.number, n, name, k.latest)
		}
	}
	k.latest = n
	if c.random.IntN(25) == 0 {
		return http.StatusInternalServerError
	}
	k.finished[n]++
	if isRejected(n) {
		return http.StatusNotFound
	}
	return http.StatusOK
}

// pending returns how many messages of a key are acknowledged and have not arrived.
func (c *orderChecker) pending(name string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.keyLocked(name)
	return len(k.acknowledged) - len(k.finished)
}

// number reserves numbers for count messages of a key, and returns the first.
func (c *orderChecker) number(name string, count int) (first int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.keyLocked(name)
	first = k.sent + 1
	k.sent += count
	return first
}

func (c *orderChecker) acknowledge(name string, first, count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.keyLocked(name)
	for n := range count {
		k.acknowledged[first+n] = true
	}
}

// total returns the number of messages that arrived and the number of repeats.
func (c *orderChecker) total() (messages, repeated int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.keys {
		for _, times := range k.finished {
			messages++
			repeated += times - 1
		}
	}
	return messages, repeated
}

// maxOrderedPending bounds the pending messages of a key. Only one is in flight at a time, so
// senders would otherwise outrun delivery.
const maxOrderedPending = 30

// send sends batches of one key's messages, one batch at a time, until stop is closed.
func (c *orderChecker) send(s *crashServer, name string, targets []string, random *rand.Rand, stop <-chan struct{}) {
	// await polls a condition. It reports false if the sender is stopped first.
	await := func(condition func() bool) bool {
		stopped := false
		err := harness.Poll(c.t.Context(), 5*time.Millisecond, func() (bool, error) {
			select {
			case <-stop:
				stopped = true
			default:
			}
			return stopped || condition(), nil
		})
		return err == nil && !stopped
	}
	for await(func() bool { return c.pending(name) < maxOrderedPending }) {
		count := 1 + random.IntN(5)
		first := c.number(name, count)
		lines := batchOf(count, targets[random.IntN(len(targets))], func(i int) string {
			fields := fmt.Sprintf(`"body":"%s %d","ordering_key":%q,"delivery":{"base_delay_ms":100,"jitter":"none","max_attempts":25}`, name, first+i, name)
			if isRejected(first + i) {
				fields += `,"on_failure":"skip"`
			}
			return fields
		})
		switch status, response := s.call("POST", "/v1/send/batch", lines); {
		case status == 0: // the server was killed, or does not serve yet
			await(func() bool {
				status, _ := s.call("GET", "/healthz", "")
				return status != 0
			})
		case status != http.StatusAccepted:
			c.t.Errorf("a batch of %s: %d %v", name, status, response)
			return
		default:
			c.acknowledge(name, first, count)
		}
	}
}

// The server is killed repeatedly while it delivers ordered messages to targets that sometimes
// fail. Each key's messages are attempted in order of acceptance, and no acknowledged message is
// lost.
func TestKillUnderOrderedTraffic(t *testing.T) {
	t.Parallel()
	order := newOrderChecker(t)
	other := startRecorder(t, order.respond)
	s := startCrashServerFor(t, startRecorder(t, order.respond))
	other.run.Store(1)
	targets := []string{s.target("/in"), other.URL() + "/in"}
	const keys = 12
	s.repeatKill("ordered traffic", 4, func(int) bool {
		stop := make(chan struct{})
		var senders sync.WaitGroup
		for k := range keys {
			random := rand.New(rand.NewPCG(s.random.Uint64(), 1))
			senders.Go(func() { order.send(s, fmt.Sprint("key-", k), targets, random, stop) })
		}
		s.pauseUpTo(800 * time.Millisecond)
		s.kill()
		other.settle()
		pending := 0
		for k := range keys {
			pending += order.pending(fmt.Sprint("key-", k))
		}
		other.run.Add(1)
		s.restart()
		s.pauseUpTo(200 * time.Millisecond)
		close(stop)
		senders.Wait()
		return pending > 0
	})
	s.drain()
	s.checkRepeats(t)
	other.checkRepeats(t)
	order.mu.Lock()
	acknowledged := 0
	for name, k := range order.keys {
		for n := range k.acknowledged {
			if acknowledged++; k.finished[n] == 0 {
				t.Errorf("message %d of %s was acknowledged and never arrived", n, name)
			}
		}
	}
	order.mu.Unlock()
	_, repeated := order.total()
	t.Logf("%d messages of %d keys were acknowledged; %d arrived again", acknowledged, keys, repeated)
	s.stopAndCheck()
}
