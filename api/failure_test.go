package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
)

func startWithoutBreakers(t *testing.T) (s *testServer, key string) {
	s = startServer(t, Options{Dev: true}, func(o *engine.Options) { o.BreakerFailures = -1 })
	return s, s.account()
}

// createFailures creates deliveries that end in different ways at one receiver, and names their ids.
func createFailures(t *testing.T, s *testServer, key string) (origin string, ids map[string]string) {
	r := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, err := strconv.Atoi(r.URL.Path[1:])
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		if r.URL.Query().Has("wait") {
			w.Header().Set("Retry-After", "3600")
		}
		w.WriteHeader(status)
	}))
	t.Cleanup(r.Close)
	const once = `","delivery":{"max_attempts":1}`
	ids = map[string]string{"queued": s.sendOK(key, later(r.URL+"/200", ""))}
	for name, rest := range map[string]string{
		"ok": "/200" + once, "500a": "/500?needle" + once, "500b": "/500" + once, "501": "/501" + once, "410": "/410" + once,
		"reset": "/reset" + once, "flow": "/500" + once + `,"flow_key":"a"`, "retrying": `/500?wait"`,
	} {
		ids[name] = s.sendOK(key, `{"target":"`+r.URL+rest+`}`)
		eventually(t, name+" is attempted", func() bool {
			return s.do("GET", "/v1/deliveries/"+ids[name], key, "").want(200)["status"] != "queued"
		})
	}
	return r.URL, ids
}

func TestListFiltersByLastAttemptAndDestination(t *testing.T) {
	t.Parallel()
	s, key := startWithoutBreakers(t)
	origin, ids := createFailures(t, s, key)
	for query, names := range map[string]string{
		"target_contains=needle":       "500a",
		"response_status=501&cursor=":  "501",
		"response_status=2xx":          "ok",
		"response_status=5xx":          "500a 500b 501 flow retrying",
		"response_status=none":         "reset",
		"cause=connection_reset":       "reset",
		"cause=connection":             "",
		"destination=flow:a":           "flow",
		"destination=http://127.0.0.1": "",
		"response_status=500&destination=" + url.QueryEscape(origin): "500a 500b retrying",
	} {
		var want []string
		for name := range strings.FieldsSeq(names) {
			want = append(want, ids[name])
		}
		got := idsOf(s.do("GET", "/v1/deliveries?"+query, key, "").want(200))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %q of %v", query, got, names, ids)
		}
	}
	page := s.do("GET", "/v1/deliveries?limit=1", key, "").want(200)
	if want := page["data"].([]any)[0].(map[string]any)["created_at"]; page["searched_until"] != want {
		t.Errorf("searched until %v, want %v", page["searched_until"], want)
	}
	for name, value := range map[string]string{"response_status": "50x", "cause": "Timeout", "destination": "a.example", "status": "delivered"} {
		s.do("GET", "/v1/failures?"+name+"="+value, key, "").refused(400, name)
		s.do("POST", "/v1/dead-letters/replay", key, `{"filter":{"`+name+`":"`+value+`"}}`).refused(400, name)
		s.do("DELETE", "/v1/dead-letters?"+name+"=", key, "").refused(400, name)
	}
}

func TestFailureGroupFilterSelectsExactlyItsGroup(t *testing.T) {
	t.Parallel()
	s, key := startWithoutBreakers(t)
	origin, ids := createFailures(t, s, key)
	list := func(key, query string) []any {
		return s.do("GET", "/v1/failures"+query, key, "").want(200)["data"].([]any)
	}
	bulk := func(group any, dryRun bool) string {
		b, _ := json.Marshal(map[string]any{"filter": group.(map[string]any)["filter"], "dry_run": dryRun})
		return string(b)
	}
	groups, narrowed := list(key, ""), list(key, "?target_contains=needle")
	if len(groups) != 5 || len(narrowed) != 1 || len(list(s.account(), "")) != 0 {
		t.Fatalf("want 5 groups, 1 with a filter and none for another account: %v, %v", groups, narrowed)
	}
	if g := groups[0].(map[string]any); g["destination"] != origin || g["cause"] != "http_status" ||
		g["response_status"] != 500.0 || g["dead_letters"] != 2.0 || g["retrying"] != 1.0 {
		t.Errorf("the largest group is %v", g)
	}
	for _, g := range slices.Concat(groups, narrowed) {
		if n := s.do("POST", "/v1/dead-letters/replay", key, bulk(g, true)).want(200)["matched"]; n != g.(map[string]any)["dead_letters"] {
			t.Errorf("%v dead letters match %v", n, g)
		}
	}
	s.do("POST", "/v1/destinations/127.0.0.1/pause", key, "").want(200)
	job := s.do("POST", "/v1/dead-letters/replay", key, bulk(groups[0], false)).want(202)
	job = s.awaitJob(key, job["job_id"].(string))
	left := idsOf(s.do("GET", "/v1/dead-letters", key, "").want(200))
	if job["done"] != 2.0 || len(left) != 4 || slices.Contains(left, ids["500a"]) || slices.Contains(left, ids["500b"]) {
		t.Errorf("job %v left %v of %v", job, left, ids)
	}
}
