package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"testing"
	"time"
)

// racingSends is how many sends race with one idempotency key.
const racingSends = 200

// A keyRace makes sends with one idempotency key and records the delivery ids returned.
type keyRace struct {
	s    *crashServer
	key  string
	body string

	mu  sync.Mutex
	ids map[string]int // number of responses by id
}

func (s *crashServer) newKeyRace(key string) *keyRace {
	return &keyRace{s: s, key: key, ids: map[string]int{},
		body: sendBody(s.target("/once"), fmt.Sprintf(`"idempotency_key":%q,"body":{"order":1}`, key))}
}

// send makes one send with the key; see callAs.
func (k *keyRace) send(written chan<- struct{}) callResult {
	r := k.s.callAs(k.s.key, "POST", "/v1/send", k.body, written)
	switch r.status {
	case 0:
	case http.StatusAccepted:
		k.mu.Lock()
		k.ids[r.response["queue_id"].(string)]++
		k.mu.Unlock()
	default:
		k.s.t.Errorf("%s: %d %v", k.key, r.status, r.response)
	}
	return r
}

// onlyID checks that at least minAcks sends were acknowledged, all with one id, and returns that
// id.
func (k *keyRace) onlyID(minAcks int) (id string) {
	k.s.t.Helper()
	k.mu.Lock()
	defer k.mu.Unlock()
	for got, n := range k.ids {
		id = got
		if len(k.ids) > 1 || n < minAcks {
			k.s.t.Errorf("%s: acknowledgements by id: %v", k.key, k.ids)
		}
	}
	if id == "" {
		k.s.t.Fatalf("%s: nothing was acknowledged", k.key)
	}
	if listed := k.s.list(url.Values{"idempotency_key": {k.key}}); len(listed) != 1 || listed[0] != id {
		k.s.t.Errorf("%s: acknowledged as %s, but the list has %v", k.key, id, listed)
	}
	return id
}

func TestRacingSendsWithOneIdempotencyKeyMakeOneDelivery(t *testing.T) {
	t.Parallel()
	s := startCrashServer(t)
	k := s.newKeyRace("an order")
	race(racingSends, func(int) { k.send(nil) })
	id := k.onlyID(racingSends)
	s.drain()
	if n, attempts := s.deliveries(), len(s.attemptsOf(id)); n != 1 || attempts != 1 {
		t.Errorf("%d deliveries arrived, this one %d times", n, attempts)
	}
}

// A send acknowledged before a kill and its retry after the kill return the same delivery.
func TestKillDuringSendsWithOneIdempotencyKey(t *testing.T) {
	t.Parallel()
	s := startCrashServer(t)
	first := s.newKeyRace("without a kill")
	began := time.Now()
	race(racingSends, func(int) { first.send(nil) })
	took := max(time.Since(began), 2*time.Millisecond)
	first.onlyID(racingSends)

	var ids []string
	none, some := 0, 0 // rounds in which no send was acknowledged before the kill, and in which some were
	s.repeatKill("sends with one key", 5, func(round int) bool {
		k := s.newKeyRace(fmt.Sprint("order ", round))
		unanswered := make(chan struct{}, racingSends)
		written, done := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(done)
			race(racingSends, func(i int) {
				report := written
				if i > 0 {
					report = nil
				}
				if r := k.send(report); r.status == 0 && r.written {
					unanswered <- struct{}{}
				}
			})
		}()
		if round%2 == 0 { // before the first response, if possible
			<-written
			s.pauseUpTo(time.Millisecond)
		} else {
			s.pauseUpTo(took)
		}
		s.kill()
		<-done
		k.mu.Lock()
		if len(k.ids) > 0 {
			some++
		} else if len(unanswered) > 0 {
			none++
		}
		k.mu.Unlock()
		s.restart()
		race(racingSends, func(int) { k.send(nil) })
		ids = append(ids, k.onlyID(racingSends))
		return len(unanswered) > 0
	})
	t.Logf("some sends were acknowledged before the kill in %d rounds, none in %d", some, none)
	s.drain()
	s.checkArrived(t, "acknowledged", ids)
	s.checkRepeats(t)
	if n := s.deliveries(); n != len(ids)+1 {
		t.Errorf("%d deliveries arrived for %d keys", n, len(ids)+1)
	}
	s.stopAndCheck()
}
