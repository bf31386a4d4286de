package api

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
)

// destinations fetches a list of destinations and indexes it by name.
func (s *testServer) destinations(key, path string) map[string]map[string]any {
	s.t.Helper()
	byName := map[string]map[string]any{}
	for _, d := range s.do("GET", path, key, "").want(200)["data"].([]any) {
		d := d.(map[string]any)
		byName[d["destination"].(string)] = d
	}
	return byName
}

// authority is the host and port of a receiver.
func (r *receiver) authority() string { return strings.TrimPrefix(r.url, "http://") }

// A paused destination accepts sends but makes no attempts until it is resumed. Both the
// destination and the delivery show the pause.
func TestPauseAndResume(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target := startReceiver(t, 200)
	path := "/v1/destinations/" + target.authority()
	s.do("GET", path, key, "").refused(404)
	origin := "/v1/destinations/" + url.PathEscape(target.url)
	for range 2 { // pausing again changes nothing
		paused := s.do("POST", origin+"/pause", key, "").want(200)["data"].([]any)
		if len(paused) != 1 || paused[0].(map[string]any)["destination"] != target.url || paused[0].(map[string]any)["paused"] != true {
			t.Errorf("paused: %v", paused)
		}
	}
	id := s.sendOK(key, `{"target":"`+target.url+`/"}`)
	if got := s.do("GET", "/v1/deliveries/"+id, key, "").want(200); got["status"] != "queued" || got["waiting_for"] != "paused" {
		t.Errorf("delivery to a paused destination: %v, waiting for %v", got["status"], got["waiting_for"])
	}
	d := s.destinations(key, path)[target.url]
	if d["pending"] != 1.0 || d["paused"] != true || d["waiting_for"] != "paused" || d["oldest_due_at"] == nil || d["kind"] != "host" {
		t.Errorf("paused destination: %v", d)
	}
	if list := s.destinations(key, "/v1/destinations?state=paused"); len(list) != 1 {
		t.Errorf("%d paused destinations, want 1", len(list))
	}
	s.do("POST", path+"/resume", key, "").want(200)
	got := s.awaitFinal(key, id)
	if got["status"] != "delivered" {
		t.Errorf("after it was resumed: %v", got["status"])
	}
	if why, ok := got["waiting_for"]; ok {
		t.Errorf("a finished delivery waits for %v", why)
	}
	if list := s.destinations(key, "/v1/destinations?state=paused"); len(list) != 0 {
		t.Errorf("%d paused destinations, want none", len(list))
	}
}

// PATCH sets the limits of the destination in the path, and null removes them.
func TestChangeDestination(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	f := func(param, body, name string, rate, parallelism any) {
		t.Helper()
		list := s.do("PATCH", "/v1/destinations/"+param, key, body).want(200)["data"].([]any)
		if len(list) != 1 {
			t.Fatalf("%s: %v", param, list)
		}
		d := list[0].(map[string]any)
		if d["destination"] != name || d["rate"] != rate || d["parallelism"] != parallelism {
			t.Errorf("%s: %v, want %s with %v and %v", param, d, name, rate, parallelism)
		}
	}
	f("your-app.com", `{"rate":0.5}`, "https://your-app.com:443", 0.5, nil)
	f("Your-App.com.", `{"parallelism":3}`, "https://your-app.com:443", 0.5, 3.0)
	f("your-app.com:443", `{"rate":null}`, "https://your-app.com:443", nil, 3.0)
	f("https:%2F%2Fyour-app.com", `{"parallelism":null}`, "https://your-app.com:443", nil, nil)
	s.do("GET", "/v1/destinations/your-app.com", key, "").refused(404) // deleted with its last limit
	f("flow:shop%2F1", `{"rate":2,"parallelism":1}`, "flow:shop/1", 2.0, 1.0)

	// A send cannot override a limit set by PATCH until that limit is removed.
	target := startReceiver(t, 200)
	send := fmt.Sprintf(`{"target":%q,"flow_key":"shop/1","rate":9000,"parallelism":9}`, target.url)
	s.awaitFinal(key, s.sendOK(key, send))
	f("flow:shop%2F1", `{"rate":null}`, "flow:shop/1", nil, 1.0)
	s.awaitFinal(key, s.sendOK(key, send))
	f("flow:shop%2F1", `{}`, "flow:shop/1", 9000.0, 1.0)

	for body, word := range map[string]string{
		`{"rate":0}`: "rate", `{"rate":"1"}`: "rate", `{"parallelism":10001}`: "parallelism", `{"parallelism":0.5}`: "parallelism", `[]`: "object",
	} {
		s.do("PATCH", "/v1/destinations/your-app.com", key, body).refused(400, word)
	}
}

// Pages of a list hold every destination once; filters and the order work.
func TestListDestinations(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	var want []string
	for i := range 7 {
		host := fmt.Sprintf("h%d.example", i)
		s.do("PATCH", "/v1/destinations/"+host, key, `{"rate":5}`).want(200)
		want = append(want, "https://"+host+":443")
	}
	s.do("PATCH", "/v1/destinations/flow:h", s.account(), `{"rate":5}`).want(200) // another account's
	var got []string
	for cursor := ""; ; {
		page := s.do("GET", "/v1/destinations?limit=3&cursor="+cursor, key, "").want(200)
		for _, d := range page["data"].([]any) {
			got = append(got, d.(map[string]any)["destination"].(string))
		}
		if page["next_cursor"] == nil {
			break
		}
		cursor = page["next_cursor"].(string)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("pages hold %v, want %v", got, want)
	}
	target := startReceiver(t, 200)
	for range 3 {
		s.sendOK(key, later(target.url, ""))
	}
	s.sendOK(key, later(target.url, `,"flow_key":"h"`))
	for query, want := range map[string][]string{
		"host=h1.example":                      {"https://h1.example:443"},
		"prefix=https://h2":                    {"https://h2.example:443"},
		"prefix=flow:":                         {"flow:h"}, // as the name is shown
		"sort=pending&limit=2":                 {target.url, "flow:h"},
		"sort=pending&limit=1&host=h3.example": {"https://h3.example:443"},
		"state=waiting":                        nil,
		"state=failing":                        nil,
		"state=breaker":                        nil,
	} {
		if got := slices.Sorted(maps.Keys(s.destinations(key, "/v1/destinations?"+query))); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("%s: %v, want %v", query, got, want)
		}
	}
	first := s.do("GET", "/v1/destinations?sort=pending&limit=1", key, "").want(200)["data"].([]any)[0].(map[string]any)
	if first["destination"] != target.url || first["pending"] != 3.0 || first["waiting_for"] != "due" || first["oldest_due_age_seconds"] != 0.0 {
		t.Errorf("most pending: %v", first)
	}
	for query, word := range map[string]string{
		"state=open": "state", "sort=name": "sort", "cursor=x": "cursor", "cursor=zzzzzzzzzzzzzzzz": "cursor", "limit=x": "limit", "host=a..b": "host",
		"sort=pending&cursor=0000000000000001": "cursor",
	} {
		s.do("GET", "/v1/destinations?"+query, key, "").refused(400, word)
	}
}

// A failing destination shows its last error, the start of the failures and its success ratio.
func TestFailingDestination(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	broken := startReceiver(t, 500)
	s.awaitFinal(key, s.sendOK(key, `{"target":"`+broken.url+`","delivery":{"max_attempts":1}}`))
	d := s.destinations(key, "/v1/destinations?state=failing")[broken.url]
	if d == nil {
		t.Fatal("the destination is not listed as failing")
	}
	last, _ := d["last_error"].(map[string]any)
	if last["code"] != "http_status" || last["http_status"] != 500.0 || d["failing_since"] == nil || d["success_ratio"] != 0.0 || d["attempts_per_second"].(float64) <= 0 || d["p50_ms"] == nil {
		t.Errorf("failing destination: %v", d)
	}
}

func TestAdminManagesDestinationsOfAnyAccount(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"test"}`).want(201)
	key, of := created["api_key"].(string), "?account_id="+created["account_id"].(string)
	s.do("PATCH", "/v1/destinations/your-app.com"+of, adminToken, `{"parallelism":2}`).want(200)
	for _, list := range []map[string]map[string]any{
		s.destinations(adminToken, "/v1/destinations"+of), s.destinations(key, "/v1/destinations"), s.destinations(adminToken, "/v1/destinations/your-app.com"+of),
	} {
		if d := list["https://your-app.com:443"]; len(list) != 1 || d["parallelism"] != 2.0 {
			t.Errorf("destinations: %v", list)
		}
	}
	s.do("GET", "/v1/destinations"+of, key, "").refused(401)
	s.do("GET", "/v1/destinations", adminToken, "").refused(401)
	s.do("GET", "/v1/destinations?account_id=x", adminToken, "").refused(400, "account_id")
}

// refusedDestinations provokes the errors of the destination routes.
func (r *tour) refusedDestinations(s, closed *testServer, key string) {
	const unknownAccount = "?account_id=acc_04t9qm2x7c3e0"
	for _, route := range []string{
		"GET /v1/destinations", "GET /v1/destinations/{host}", "PATCH /v1/destinations/{host}",
		"POST /v1/destinations/{host}/pause", "POST /v1/destinations/{host}/resume",
	} {
		method, path, _ := strings.Cut(route, " ")
		r.ask(closed, 403, method, path+unknownAccount, "your-app.com", adminToken, "")
		r.ask(s, 404, method, path+unknownAccount, "your-app.com", adminToken, "")
	}
	r.ask(s, 404, "GET", "/v1/destinations/{host}", "never.example", key, "")
}

// A URL is paused and limited by its path, and listed below its host.
func TestOneURLOfADestination(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target := startReceiver(t, 200)
	path := "/v1/destinations/" + url.PathEscape(target.url)
	paused := s.do("POST", path+"/pause?path=/hooks/1", key, "").want(200)["data"].([]any)
	if d := paused[0].(map[string]any); len(paused) != 1 || d["destination"] != target.url+"/hooks/1" || d["kind"] != "url" || d["paused"] != true {
		t.Errorf("paused: %v", paused)
	}
	id := s.sendOK(key, `{"target":"`+target.url+`/hooks/1?event=2"}`)
	if got := s.do("GET", "/v1/deliveries/"+id, key, "").want(200); got["waiting_for"] != "paused" || got["held_by"] != "url" {
		t.Errorf("the delivery waits for %v of its %v", got["waiting_for"], got["held_by"])
	}
	if other := s.awaitFinal(key, s.sendOK(key, `{"target":"`+target.url+`/hooks/2"}`)); other["status"] != "delivered" {
		t.Errorf("the delivery to another URL of the host is %v", other["status"])
	}
	host := s.destinations(key, "/v1/destinations?urls=true")[target.url]
	var urls []any
	for _, u := range host["urls"].(map[string]any)["data"].([]any) {
		urls = append(urls, u.(map[string]any)["destination"])
	}
	if host["paused"] != false || !slices.Contains(urls, any(target.url+"/hooks/1")) || !slices.Contains(urls, any(target.url+"/hooks/2")) {
		t.Errorf("the host is paused: %v, and has the URLs %v", host["paused"], urls)
	}
	if one := s.do("GET", path+"?path=/hooks/1", key, "").want(200)["data"].([]any); len(one) != 1 || one[0].(map[string]any)["pending"] != 1.0 {
		t.Errorf("the URL: %v", one)
	}
	s.do("GET", path+"?path=/unknown", key, "").refused(404)
	s.do("GET", path+"?path=hooks", key, "").refused(400)
	s.do("GET", path+"?urls=yes", key, "").refused(400)
	limited := s.do("PATCH", path+"?path=/hooks/1", key, `{"rate":5}`).want(200)["data"].([]any)
	if d := limited[0].(map[string]any); d["rate"] != 5.0 || d["paused"] != true {
		t.Errorf("limited: %v", d)
	}
	s.do("POST", path+"/resume?path=/hooks/1", key, "").want(200)
	if got := s.awaitFinal(key, id); got["status"] != "delivered" {
		t.Errorf("after the URL was resumed: %v", got["status"])
	}
}

func TestLargePageOfDestinationsContinuesAtItsCursor(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const hosts = 7 // about 240 KB each, with their URLs
	for i := range hosts {
		pause := fmt.Sprintf("/v1/destinations/host%d.example/pause", i)
		s.do("POST", pause, key, "").want(200)
		for n := range engine.MaxURLs {
			s.do("POST", fmt.Sprintf("%s?path=/%02000d", pause, n), key, "").want(200)
		}
	}
	first := s.do("GET", "/v1/destinations?urls=true", key, "").want(200)
	cursor, _ := first["next_cursor"].(string)
	second := s.do("GET", "/v1/destinations?urls=true&cursor="+cursor, key, "").want(200)
	if a, b := len(first["data"].([]any)), len(second["data"].([]any)); a+b != hosts || b == 0 || second["next_cursor"] != nil {
		t.Errorf("pages of %d and %d destinations, then the cursor %v; want %d in two pages", a, b, second["next_cursor"], hosts)
	}
	// This list has no cursor, so it must be whole.
	if all := s.do("GET", "/v1/destinations?urls=true&sort=pending", key, "").want(200); len(all["data"].([]any)) != hosts {
		t.Errorf("%d destinations by pending, want %d", len(all["data"].([]any)), hosts)
	}
}
