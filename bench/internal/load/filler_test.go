package load

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/client"
)

// overloadedServer refuses the first batches entirely, and then each send whose number ends in 7, once.
type overloadedServer struct {
	mu       sync.Mutex
	refusals int // whole batches still to refuse
	seen     map[uint32]int
	taken    map[uint32]int
}

func (h *overloadedServer) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.refusals > 0 {
		h.refusals--
		return newResponse(http.StatusServiceUnavailable, `{"error":"overloaded"}`, "Retry-After", "3"), nil
	}
	var results []string
	for line := range bytes.Lines(body) {
		var e sendItem
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, err
		}
		m, _ := mark.Read(e.Body)
		if h.seen[m.Sequence]++; h.seen[m.Sequence] == 1 && m.Sequence%10 == 7 {
			results = append(results, `{"error":"overloaded","status":503,"retry_after":2}`)
			continue
		}
		h.taken[m.Sequence]++
		results = append(results, `{"queue_id":"hr_1","status":"queued"}`)
	}
	return newResponse(http.StatusAccepted, `{"results":[`+strings.Join(results, ",")+`]}`), nil
}

func newResponse(status int, body string, header ...string) *http.Response {
	r := &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	return r
}

func fillerOf(t *testing.T, server http.RoundTripper, count int) *Filler {
	c, err := client.New("http://hesitant.test", "key", client.Options{HTTPClient: &http.Client{Transport: server}})
	if err != nil {
		t.Fatal(err)
	}
	return NewFiller(c, count, MarkedLines(7, "", "http://target.test/"))
}

func TestFillerHonoursRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 2500
		server := &overloadedServer{refusals: 3, seen: map[uint32]int{}, taken: map[uint32]int{}}
		f := fillerOf(t, server, count)
		began := time.Now()
		if err := f.Fill(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != 5*time.Second { // 3 s for whole batches, 2 s for single sends
			t.Errorf("filled in %s, want 5 s", took)
		}
		for n := range uint32(count) {
			if server.taken[n] != 1 {
				t.Errorf("send %d was accepted %d times", n, server.taken[n])
			}
		}
		g := f.Result()
		if g.Accepted != count || g.Refused != count+count/10 || f.tenths[5].Sub(began) != 3*time.Second {
			t.Errorf("%d accepted and %d refused, want %d and %d; half of them at %v", g.Accepted, g.Refused, count, count+count/10, f.tenths[5])
		}
		if missing := g.AcceptedMarks.CountMissing(nil); missing != count {
			t.Errorf("%d marks of %d", missing, count)
		}
	})
}

func TestEagerFillerRetriesSingleSendsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fillerOf(t, &overloadedServer{refusals: 1, seen: map[uint32]int{}, taken: map[uint32]int{}}, 300)
		f.Eager = true
		began := time.Now()
		if err := f.Fill(t.Context()); err != nil || time.Since(began) != 3*time.Second {
			t.Errorf("filled in %s, %v; want only the 3 s of the refused batch", time.Since(began), err)
		}
		if accepted, rate := f.Result().Accepted, f.TenthRate(0); accepted != 300 || rate != 10 {
			t.Errorf("%d accepted, the first tenth at %g/s; want 300 and 10/s", accepted, rate)
		}
	})
}

type refusing int

func (r refusing) RoundTrip(*http.Request) (*http.Response, error) {
	return newResponse(int(r), `{"error":"no"}`), nil
}

func TestFillerStopsOnPermanentError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{http.StatusUnauthorized, http.StatusInsufficientStorage} {
			err := fillerOf(t, refusing(status), 10).Fill(t.Context())
			if err == nil || !strings.Contains(err.Error(), fmt.Sprint(status)) {
				t.Errorf("status %d: %v", status, err)
			}
		}
	})
}
