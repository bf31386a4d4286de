package api

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

const exportRoute = "/v1/deliveries/export"

// endSends accepts and cancels sends with a label, whose lines have about 5 KB each.
func (s *testServer) endSends(key, label string, n int) {
	send := fmt.Sprintf(`{"target":"http://localhost:19999/","delay_ms":3600000,"labels":[%q],"body":"secret","metadata":{"a":%q}}`, label, strings.Repeat("x", 4000))
	s.do("POST", "/v1/send/batch", key, "["+strings.Repeat(send+",", n-1)+send+"]").want(202)
	s.do("POST", "/v1/deliveries/cancel", key, `{"filter":{}}`).want(202)
	eventually(s.t, "all are canceled", func() bool { return s.do("GET", "/v1/stats", key, "").want(200)["pending"] == 0.0 })
	ended := time.Now()
	eventually(s.t, "their millisecond is over", func() bool { return time.Since(ended) > time.Millisecond })
}

func (s *testServer) exporter(key string) *client.Client {
	c, err := client.New("http://"+s.addr, key, client.Options{HTTPClient: s.client})
	must.NoError(s.t, err)
	return c
}

// A hookedWriter calls a function before its first write.
type hookedWriter struct {
	bytes.Buffer
	hook func()
}

func (w *hookedWriter) Write(p []byte) (int, error) {
	if w.Len() == 0 {
		w.hook()
	}
	return w.Buffer.Write(p)
}

func TestExportStreamsEachDeliveryOnceAndBodiesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	s.endSends(key, "a", 300)
	s.endSends(key, "b", 2)
	s.sendOK(key, later("http://localhost:19999/", ""))
	for _, tc := range []struct {
		x              client.Export
		lines, audited int
	}{
		{client.Export{}, 302, 0},
		{client.Export{Filter: client.Filter{Label: "b"}}, 2, 0},
		{client.Export{EndedUntil: time.Now().Add(-time.Hour)}, 0, 0},
		{client.Export{IncludePayload: true}, 302, 1},
	} {
		var out bytes.Buffer
		last, err := s.exporter(key).Export(t.Context(), tc.x, &out)
		must.NoError(t, err)
		seen := map[string]bool{}
		for line := range strings.Lines(out.String()) {
			var d struct {
				ID string `json:"queue_id"`
			}
			must.NoError(t, json.Unmarshal([]byte(line), &d))
			must.Equal(t, "the line has the body", strings.Contains(line, "secret"), tc.x.IncludePayload)
			must.Equal(t, "its id is at most the last", d.ID <= last, true)
			seen[d.ID] = true
		}
		must.Equal(t, "the lines and the ids", fmt.Sprint(strings.Count(out.String(), "\n"), len(seen)), fmt.Sprint(tc.lines, tc.lines))
		eventually(t, "the audit trail has one entry for each export with bodies", func() bool {
			return strings.Count(s.do("GET", "/v1/audit", key, "").body, "delivery.exported") == tc.audited
		})
	}
	s.do("GET", exportRoute+"?include=payload&label=b", key, "", "X-Harepost-Later-Part: true")
	eventually(t, "a client cannot pass its request for a later part", func() bool {
		return strings.Count(s.do("GET", "/v1/audit", key, "").body, "delivery.exported") == 2
	})
}

func TestExportRefusesWhatItCannotDo(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.account()
	barred := s.do("POST", "/v1/keys", key, `{"scope":"read","payloads":false}`).want(201)["api_key"].(string)
	s.do("GET", exportRoute+"?include=payload", barred, "").refused(403, "payloads")
	s.do("GET", exportRoute+"?ended_until=2100-01-01T00:00:00Z", key, "").refused(400, "ended_until", "must be over")
	s.do("GET", exportRoute+"?ended_since=2100-01-01T00:00:00Z", key, "").refused(400, "ended_since")
	s.do("GET", exportRoute+"?status=pending", key, "").refused(400, "status", "ended")
	s.do("GET", exportRoute+"?cause=timeuot", key, "").refused(400, "timeuot", "matches nothing")
	s.do("GET", exportRoute+"?cursor=7", key, "").refused(400, "cursor", "queue_id")
}

// The lines exceed what the sockets hold, so the server is still at work when the key is revoked.
func TestExportThatIsCutOffFailsAndCanBeContinued(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	for range 8 {
		s.endSends(key, "a", 500)
	}
	second := s.do("POST", "/v1/keys", key, `{"scope":"read"}`).want(201)
	out := &hookedWriter{hook: func() { s.do("DELETE", "/v1/keys/"+second["id"].(string), key, "") }}
	x := client.Export{EndedUntil: time.Now()}
	last, err := s.exporter(second["api_key"].(string)).Export(t.Context(), x, out)
	if !errors.Is(err, client.ErrUnauthorized) || last == "" {
		t.Fatalf("after %q: %v", last, err)
	}
	x.Filter.Cursor = last
	_, err = s.exporter(key).Export(t.Context(), x, out)
	must.NoError(t, err)
	must.Equal(t, "the lines of both", strings.Count(out.String(), "\n"), 4000)
}

// exports provokes the responses of an export. The size limit deletes a part of its period.
func (r *tour) exports() {
	s := startServer(r.t, Options{Dev: true}, func(o *engine.Options) { o.MaxDataBytes, o.LogBytes, o.LogSegmentBytes = 3<<20, 1<<20, 256<<10 })
	key, since := s.account(), "?ended_since="+time.Now().UTC().Format(time.RFC3339)
	r.ask(s, 200, "GET", exportRoute, "", key, "")
	r.ask(s, 404, "GET", exportRoute+"?app=none", "", key, "")
	target := startReceiver(r.t, 200).url
	eventually(r.t, "the limit has dropped a send", func() bool {
		s.do("POST", "/v1/send", key, fmt.Sprintf(`{"target":%q,"body":%q}`, target, noiseText(2000)))
		return s.do("GET", exportRoute+since+"&label=none", key, "").status == 410
	})
	r.ask(s, 410, "GET", exportRoute+since+"&label=none", "", key, "")

	eventually(r.t, "a send is accepted", func() bool { return s.do("POST", "/v1/send", key, later(target, "")).status == 202 })
	s.endSends(key, "kept", 1)
	req, _ := http.NewRequest("GET", "http://"+s.addr+exportRoute+since+"&label=kept", nil)
	req.Header.Set("Authorization", "Bearer "+key)
	resp, err := s.client.Do(req)
	must.NoError(r.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if lines := strings.SplitAfter(string(body), "\n"); !errors.Is(err, io.ErrUnexpectedEOF) || len(lines) != 3 || !strings.HasPrefix(lines[1], `{"status":410,"error":"a part`) {
		r.t.Errorf("the rest of the period is %.100q, with %v", lines, err)
	}
}

// noiseText returns n times 26 characters that hardly compress.
func noiseText(n int) string {
	var b strings.Builder
	for range n {
		b.WriteString(rand.Text())
	}
	return b.String()
}
