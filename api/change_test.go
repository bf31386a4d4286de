package api

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestChangedDeliveryGoesOutWithItsChanges(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	gone, good := startReceiver(t, 410), startReceiver(t, 200)
	send := `{"target":"` + gone.url + `/v1/a?q=1","idempotency_key":"k","headers":{"X-Kept":"1","X-Old":"2"}}`
	id := s.sendOK(key, send)
	s.awaitFinal(key, id)
	path := "/v1/deliveries/" + id
	change := `{"replace_prefix":{"from":"` + gone.url + `/v1","to":"` + good.url + `/v2"},"headers":{"x-old":null,"X-New":"3","Host":"a"},` +
		`"delivery":{"max_attempts":9},"not_before":"` + s.engine.Now().AddDate(0, 0, 2).UTC().Format("2006-01-02") + `T00:00:00Z"`
	s.do("PATCH", path, key, change+`}`).refused(409, "dead letter", "replay")
	got := s.do("PATCH", path, key, change+`,"replay":true}`)
	got.wantParts(200, `"status":"retrying"`, `"target":"`+good.url+`/v2/a?q=1"`, `"max_attempts":9`, `T00:00:00`, `"target":"`+gone.url+`/v1/a?q=1"`, "not forwarded")

	s.do("POST", path+"/run", key, "").want(202)
	r := good.next(t)
	must.Equal(t, "the request", []string{r.path, r.header.Get("X-Kept"), r.header.Get("X-Old"), r.header.Get("X-New")}, []string{"/v2/a?q=1", "1", "", "3"})
	must.Equal(t, "the status", s.awaitFinal(key, id)["status"], "delivered")
	must.Equal(t, "the repeated send", s.sendOK(key, send), id)
	const metric = `harepost_deliveries_controlled_total{kind="change",result="changed"} 2`
	var page strings.Builder
	s.engine.WriteMetrics(&page)
	must.Equal(t, metric, strings.Contains(page.String(), metric), true)
}

// A change takes no stored credential to another host.
func TestChangeRevealsNoCredentialOrPayload(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.do("POST", "/v1/accounts", adminToken, `{"name":"a","trusted":true}`).want(201)["api_key"].(string)
	old, other := startReceiver(t, 200), startReceiver(t, 200)
	path := "/v1/deliveries/" + s.sendOK(key, later(old.url, `,"headers":{"Authorization":"Bearer hush"}`))
	support, _ := s.keyWith(key, `{"scope":"support"}`)
	barred, _ := s.keyWith(key, `{"payloads":false}`)
	target, bulk := `{"target":"`+other.url+`"`, func(change string) string { return `{"filter":{},"change":` + change + `}` }
	for _, change := range []string{target + `}`, `{"headers":{"X-A":"1"}}`, `{"delivery":{"max_attempts":1}}`, `{"expires_at":null}`} {
		s.do("PATCH", path, support, change).refused(403, "scope full")
		s.do("POST", "/v1/deliveries/change", support, bulk(change)).refused(403, "scope full")
		if strings.Contains(change, "target") || strings.Contains(change, "headers") {
			s.do("PATCH", path, barred, change).refused(403, "barred")
			s.do("POST", "/v1/deliveries/change", barred, bulk(change)).refused(403, "barred")
		}
	}
	s.do("PATCH", path, key, target+`}`).refused(409, "Authorization", "set or remove")
	s.do("POST", "/v1/deliveries/change", key, `{"filter":{},"dry_run":true,"change":`+target+`}}`).wantParts(200, `"matched":1,"skipped":1`, "Authorization")

	job := s.do("POST", "/v1/deliveries/change", key, bulk(target+`,"delay_ms":0,"headers":{"Authorization":"Bearer fresh"}}`))
	job.wantParts(202, `"kind":"change"`, `"set_headers":["Authorization"]`)
	must.Equal(t, "the header", other.next(t).header.Get("Authorization"), "Bearer fresh")
	if jobs := s.do("GET", "/v1/jobs", key, ""); strings.Contains(job.body+jobs.body, "fresh") {
		t.Errorf("a job shows the value of a header: %s", jobs.body)
	}
	s.do("POST", "/v1/jobs/"+job.want(202)["job_id"].(string)+"/cancel", support, "").refused(403, "scope full")
}

func TestBadChangeIsRefusedWithItsField(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	path := "/v1/deliveries/" + s.sendOK(key, later(startReceiver(t, 200).url, ""))
	f := func(change string, status int, words ...string) {
		t.Helper()
		s.do("PATCH", path, key, change).refused(status, words...)
		s.do("POST", "/v1/deliveries/change", key, `{"filter":{},"change":`+change+`}`).refused(status, words...)
	}
	f(`{}`, 400, "nothing to change")
	f(`{"replay":true,"delay_ms":null,"headers":{"Host":"a"}}`, 400, "nothing to change")
	f(`{"body":"x"}`, 400, "unknown field", "body")
	f(`{"delivery":{"attempts":3}}`, 400, "unknown field", "max_attempts")
	f(`{"delay_ms":-1}`, 400, "delay_ms")
	f(`{"expires_at":"2001-01-01T00:00:00Z"}`, 400, "expires_at")
	f(`{"headers":{"X-A":"***"}}`, 400, "headers.X-A", "mask")
	f(`{"headers":{"X A":null}}`, 400, "header name")
	f(`{"target":"https://***@your-app.com/"}`, 400, "target", "mask")
	f(`{"target":"ftp://your-app.com/"}`, 400, "target")
	f(`{"target":"https://your-app.com/"}`, 403, "not verified")
	f(`{"replace_prefix":{"from":"http://localhost:1","to":"https://your-app.com"}}`, 403, "not verified")
	f(`{"replace_prefix":{"from":"http://localhost:1"}}`, 400, "from and to")
	f(`{"replace_prefix":{"from":"http://localhost:1/?a","to":"http://localhost:19999"}}`, 400, "query")
	f(`{"replace_prefix":{"from":"a","to":"b"},"target":"c"}`, 400, "one of them")
	s.do("POST", "/v1/deliveries/change", key, `{"filter":{}}`).refused(400, "change is missing")
	s.do("POST", "/v1/deliveries/change", key, `{"filter":{"status":"rejected"},"change":{"delay_ms":0}}`).refused(400, "replay")
	s.do("POST", "/v1/deliveries/cancel", key, `{"filter":{},"change":{"delay_ms":0}}`).refused(400, "unknown field")
}
