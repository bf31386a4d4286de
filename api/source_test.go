package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// downStream returns the URL of the source S, at which nothing listens. The server itself keeps
// the refused requests of a stream.
func downStream(t testing.TB, account string) string {
	return "nats://user:hush@" + harnesstest.Address(t) + "?stream=S&account=" + account
}

// startWithRefusals starts a server whose source S has three refused requests.
func startWithRefusals(t testing.TB) (s *testServer, key string) {
	s = startServer(t, Options{Sources: []string{downStream(t, "feeder"), "wrong"}}, nil)
	made, err := s.engine.Accounts().Create(t.Context(), "feeder")
	must.NoError(t, err)
	for n := range uint64(3) {
		id := fmt.Sprintf("S/%020d/1", n+1)
		_, _, err = s.engine.SourceRefusals().Update(t.Context(), made.Account.ID, id, true, func(r *engine.SourceRefusal, now time.Time) error {
			*r = engine.SourceRefusal{ID: id, Position: n + 1, CreatedAt: now, Key: "k", Error: "invalid method: it is private", Data: []byte("secret")}
			return nil
		})
		must.NoError(t, err)
	}
	return s, made.APIKey
}

func (r *tour) sources() {
	s, _ := startWithRefusals(r.t)
	r.ask(s, 200, "GET", "/v1/sources", "", adminToken, "")
	for name, status := range map[string]int{"S": 200, "unknown": 404} {
		r.ask(s, status, "GET", "/v1/sources/{name}/refused", name, adminToken, "")
		r.ask(s, status, "POST", "/v1/sources/{name}/refused/retry", name, adminToken, "")
		r.ask(s, status, "DELETE", "/v1/sources/{name}/refused", name, adminToken, "")
	}
}

func TestSourcesThatFailLeaveTheServerWorking(t *testing.T) {
	t.Parallel()
	s, key := startWithRefusals(t)
	eventually(t, "both fail", func() bool {
		body := s.do("GET", "/v1/sources", adminToken, "").body
		return strings.Contains(body, "connect to nats://127.0.0.1") && strings.Contains(body, "its URL in --source is wrong")
	})
	list := s.do("GET", "/v1/sources", adminToken, "")
	list.wantParts(200, `"name":"S","kind":"nats"`, `"account_name":"feeder","state":"failing"`, `"name":"source-2"`, `"pending_known":false`)
	page := s.do("GET", "/metrics", adminToken, "").body
	if !strings.Contains(page, `harepost_source_up{source="S"} 0`) || !strings.Contains(page, `harepost_source_pending{source="S"} NaN`) {
		t.Errorf("the metrics are %s", page)
	}
	s.do("GET", "/readyz", "", "").want(200)
	s.do("GET", "/v1/sources", key, "").refused(401)
	s.do("GET", "/v1/sources/source-2/refused", adminToken, "").refused(503, "source is unavailable", "--source is wrong")

	const path = "/v1/sources/S/refused"
	first := s.do("GET", path+"?limit=2", adminToken, "")
	first.wantParts(200, `[{"id":"1","key":"k","bytes":6`, `"error":"invalid method: it is private"`, `"next_cursor":"2"`)
	if text := list.body + first.body + s.log.String(); strings.Contains(text, "hush") || strings.Contains(text, "secret") {
		t.Errorf("a password or a request is shown: %s", text)
	}
	barred := s.do("POST", "/v1/operator-tokens", adminToken, `{"scope":"read","payloads":false}`).want(201)["token"].(string)
	s.do("GET", path+"?cursor=2", barred, "").wantParts(200, `[{"id":"3"`, `"error":"invalid method"}],"next_cursor":null`)
	s.do("DELETE", path+"?id=1", adminToken, "").refused(400, "id")
	s.do("POST", path+"/retry", adminToken, "[]").wantParts(200, `"count":0`)
	s.do("DELETE", path, adminToken, "[]").wantParts(200, `"count":0`)
	s.do("DELETE", path, adminToken, "").wantParts(200, `"count":3`)
	s.do("GET", path, adminToken, "").wantParts(200, `"data":[]`)
}
