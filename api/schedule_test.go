package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine"
)

// rarely is an expression whose next time is years away, so that no test meets a run.
const rarely = "0 0 29 2 */7"

// leapDay is less rare, but has no warning.
const leapDay = "0 0 29 2 *"

const rareSchedule = `{"cron":"` + rarely + `","send":{"target":"http://localhost:19999/"}}`

func (r *tour) schedules(s *testServer, key string) {
	r.ask(s, 201, "POST", "/v1/schedules", "", key, rareSchedule)
	r.ask(s, 201, "PUT", "/v1/schedules/{id}", "a", key, rareSchedule)
	r.ask(s, 200, "PUT", "/v1/schedules/{id}", "a", key, `{"cron":"`+rarely+`","send":{"target":"`+startReceiver(r.t, 200).url+`"}}`)
	r.ask(s, 200, "PATCH", "/v1/schedules/{id}", "a", key, `{"timezone":"Asia/Tokyo"}`)
	r.ask(s, 409, "PATCH", "/v1/schedules/{id}", "a", key, `{"send_change":{"replace_prefix":{"from":"http://localhost:1","to":"http://localhost:19999"}}}`)
	r.ask(s, 200, "POST", "/v1/schedules/{id}/pause", "a", key, "")
	r.ask(s, 200, "POST", "/v1/schedules/{id}/resume", "a", key, "")
	s.awaitFinal(key, r.ask(s, 202, "POST", "/v1/schedules/{id}/run", "a", key, "").want(202)["queue_id"].(string))
	r.ask(s, 200, "GET", "/v1/schedules/{id}?include=payload", "a", key, "")
	r.ask(s, 200, "GET", "/v1/schedules", "", key, "")
	r.ask(s, 200, "GET", "/v1/schedule-preview?cron=@daily", "", key, "")
	r.ask(s, 204, "DELETE", "/v1/schedules/{id}", "a", key, "")
}

func (r *tour) refusedSchedules() {
	s := startServer(r.t, Options{Dev: true}, func(o *engine.Options) { o.RatePerMinute = 1 })
	key := s.account()
	s.do("PUT", "/v1/schedules/a", key, rareSchedule).want(201)
	for s.do("POST", "/v1/schedules/a/run", key, "").status == 202 {
	}
	r.ask(s, 429, "POST", "/v1/schedules/{id}/run", "a", key, "")
}

func (w *auditWalk) schedules() {
	const path, send = "/v1/schedules/a", `"send":{"target":"http://localhost:19999/` + hidden + `"`
	w.ask("POST /v1/schedules", rareSchedule, 201, "schedule.created cron target")
	w.ask("PUT "+path, rareSchedule, 201, "schedule.created cron target")
	w.ask("PUT "+path, rareSchedule, 200, "")
	w.ask("PATCH "+path, `{"timezone":"UTC","description":"`+hidden+`",`+send+`}}`, 200, "schedule.updated timezone description send")
	w.ask("PATCH "+path, `{`+send+`,"body":"`+hidden+`"}}`, 200, "schedule.updated send")
	w.ask("POST "+path+"/pause", "", 200, "schedule.updated paused")
	w.ask("POST "+path+"/pause", "", 200, "")
	w.ask("POST "+path+"/resume", "", 200, "schedule.updated paused")
	w.ask("DELETE "+path, "", 204, "schedule.deleted")
	w.qstashSchedules()
}

func TestScheduleKeepsItsSendThroughChanges(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target := s.account(), startReceiver(t, 200)
	const path = "/v1/schedules/nightly"
	body := strings.Repeat("x", 100_000) // above the limit of other routes
	s.do("PUT", path, key, `{"cron":"`+rarely+`","timezone":"Europe/Berlin","paused":true,"send":{"target":"`+target.url+
		`","method":"PUT","headers":{"X-Job":"report"},"body":"`+body+`","labels":["a"],"delivery":{"max_attempts":99}}}`).
		wantParts(201, `"next_run_at":null`, `"next_runs":[]`, `"body_bytes":100000`, `send: delivery.max_attempts is treated as 25`)
	s.do("PATCH", path, key, `{"description":"Nightly report","skip_if_pending":true}`).
		wantParts(200, `"timezone":"Europe/Berlin"`, `"paused":true`, `"skip_if_pending":true`)

	id := s.do("POST", path+"/run", key, "").want(202)["queue_id"].(string)
	got := target.next(t)
	if got.method != "PUT" || got.body != body || got.header.Get("X-Job") != "report" || got.header.Get("X-Harepost-Schedule") != "nightly" {
		t.Errorf("the receiver got %s with %d bytes and %v", got.method, len(got.body), got.header)
	}
	d := s.awaitFinal(key, id)
	if planned := got.header.Get("X-Harepost-Planned-At"); d["schedule_id"] != "nightly" || d["planned_at"] != planned {
		t.Errorf("the header has %q, and the delivery is %v", planned, d)
	}
	read := s.do("GET", path, key, "")
	read.wantParts(200, `"runs":{"made":1,"skipped":0,"missed":0}`, `"manual":true,"queue_id":"`+id+`","status":"delivered"`)
	if strings.Contains(read.body, "X-Job") || strings.Contains(read.body, "xxx") {
		t.Error("the payload is shown without include=payload")
	}
	s.do("GET", path+"?include=payload", key, "").wantParts(200, `"headers":{"X-Job":"report"}`, body)
	for _, text := range []string{"nightly", "report", target.url} {
		s.do("GET", "/v1/search?kind=schedule&q="+url.QueryEscape(text), key, "").wantParts(200, `"id":"nightly"`, `"title":"Nightly report"`)
	}

	s.do("PUT", path, key, rareSchedule).wantParts(200, `"description":""`, `"timezone":"UTC"`, `"paused":true`, `"skip_if_pending":false`, `"made":1`, `"body_bytes":0`)
	s.do("POST", path+"/resume", key, "").wantParts(200, `"paused":false`, `-02-29T00:00:00Z"`)
	s.do("DELETE", path, key, "").want2xx()
	s.do("GET", path, key, "").refused(404)
	s.do("PATCH", path, key, rareSchedule).refused(404)
	s.do("GET", "/v1/deliveries/"+id, key, "").want(200)
}

func TestScheduleFollowsItsReceiver(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target := s.trustedKey(), startReceiver(t, 200)
	const old, path = "http://localhost:19999", "/v1/schedules/nightly"
	s.do("POST", "/v2/schedules/"+old+"/job", key, "report", "Upstash-Cron: "+rarely, "Upstash-Schedule-Id: nightly",
		"Upstash-Callback: "+old+"/done", "Upstash-Forward-Authorization: old").want(200)
	to := strings.TrimSuffix(target.url, "/")
	move := `"replace_prefix":{"from":"` + old + `","to":"` + to + `"}`
	dryRun := func() *response {
		return s.do("POST", "/v1/deliveries/change", key, `{"filter":{},"dry_run":true,"change":{`+move+`}}`)
	}
	dryRun().wantParts(200, "schedules still send to the old prefix, 1 in all", "schedules set nightly")

	s.do("PATCH", path, key, `{"description":"x","send_change":{`+move+`}}`).refused(409, "Authorization does not follow")
	s.do("PATCH", path, key, `{"send_change":{"target":"https://10.1.2.3/"}}`).refused(400, "--egress-allow")
	s.do("PATCH", path, key, `{"send_change":{"delay_ms":0}}`).refused(400, "no single time")
	s.do("PATCH", path, key, `{"send_change":{`+move+`,"headers":{"Authorization":"new"}}}`).
		wantParts(200, `"description":""`, `"target":"`+to+`/job"`, `"target":"`+to+`/done"`, `"qstash":true`)
	if body := dryRun().body; strings.Contains(body, "schedules") {
		t.Errorf("after the move: %s", body)
	}
	id := s.do("POST", path+"/run", key, "").want(202)["queue_id"].(string)
	if got := target.next(t); got.body != "report" || got.header.Get("Authorization") != "new" || got.header.Get("Upstash-Signature") == "" {
		t.Errorf("the receiver got %q with %v", got.body, got.header)
	}
	target.next(t) // the callback
	s.do("GET", "/v1/deliveries/"+id, key, "").wantParts(200, `"timeout_ms":900000`)
	s.do("PUT", path, key, rareSchedule).wantParts(400, "would lose QStash's headers")
}

func TestScheduleIsRefusedWithTheNameOfItsField(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	const send = `"send":{"target":"http://localhost:19999/"`
	for body, want := range map[string]string{
		`{` + send + `}}`:                                                       "cron is missing",
		`{"cron":"@daily"}`:                                                     "send is missing",
		`{"cron":"@daily","send":[1]}`:                                          "invalid send",
		`{"cron":"@daily","send":{}}`:                                           "target is missing",
		`{"cron":"",` + send + `}}`:                                             "invalid cron: it must have 5 fields",
		`{"cron":"0 25 * * *",` + send + `}}`:                                   "invalid cron: in the hour field",
		`{"cron":"0 0 30 2 *",` + send + `}}`:                                   "it would never run",
		`{"cron":"@daily","timezone":"Berlin",` + send + `}}`:                   "invalid timezone",
		`{"cron":"* 2 8-14 3 */7","timezone":"America/New_York",` + send + `}}`: "it would never run",
		`{"cron":"@daily","description":"a\nb",` + send + `}}`:                  "invalid description",
		`{"cron":"@daily",` + send + `,"idempotency_key":"a"}}`:                 "invalid send.idempotency_key",
		`{"cron":"@daily",` + send + `,"not_before":"2020-01-01T00:00:00Z"}}`:   "invalid send.not_before",
		`{"cron":"@daily",` + send + `,"expires_at":"9000-01-01T00:00:00Z"}}`:   "invalid send.expires_at",
	} {
		s.do("POST", "/v1/schedules", key, body).refused(400, want)
	}
	s.do("POST", "/v1/schedules", key, `{"cron":"@daily","send":{"target":"https://your-app.com/"}}`).refused(403, "not verified")
	s.do("PUT", "/v1/schedules/a%20b", key, rareSchedule).refused(400, "invalid id")
	s.do("GET", "/v1/schedules", key, "").wantParts(200, `"data":[]`)
}

func TestSchedulesAreListedInPages(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	for _, id := range []string{"c", "a", "b"} {
		s.do("PUT", "/v1/schedules/"+id, key, rareSchedule).want(201)
	}
	first := s.do("GET", "/v1/schedules?limit=2", key, "")
	first.wantParts(200, `[{"id":"a"`, `{"id":"b"`)
	s.do("GET", fmt.Sprint("/v1/schedules?limit=2&cursor=", first.want(200)["next_cursor"]), key, "").wantParts(200, `[{"id":"c"`, `"next_cursor":null`)
	s.do("GET", "/v1/schedules?cursor=!", key, "").refused(400, "cursor")
}

func TestSchedulePreviewShowsLocalTimes(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.account()
	const path = "/v1/schedule-preview?cron=30+2+*+*+*"
	s.do("GET", path+"&timezone=America/New_York&count=2&after=2027-03-13T12:00:00Z", key, "").wantParts(200, `"timezone":"America/New_York","in_words":"at 02:30, every day, America/New_York",`+
		`"next_runs":[{"at":"2027-03-14T07:00:00Z","local":"2027-03-14T03:00:00-04:00"},{"at":"2027-03-15T06:30:00Z","local":"2027-03-15T02:30:00-04:00"}]`)
	for query, want := range map[string]string{"+*": "invalid cron", "&timezone=x": "invalid timezone", "&count=101": "invalid count", "&after=9999-01-01T00:00:00Z": "invalid after"} {
		s.do("GET", path+query, key, "").refused(400, want)
	}
}

func TestScheduleHasItsWordsAndWarningsWhereverItIsShown(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	const times, path = "0 9 ? 2 2#5", "/v1/schedules/a" // once in 28 years
	for range 2 {
		s.do("POST", "/v2/schedules/http://localhost:19999/", key, "", "Upstash-Cron: CRON_TZ=est "+times, "Upstash-Schedule-Id: a").want(200)
	}
	if log := s.log.String(); strings.Count(log, "in Quartz and EventBridge") != 1 || !strings.Contains(log, `"schedule":"a"`) {
		t.Errorf("the warning for /v2 is not logged once:\n%s", log)
	}
	put := func() *response {
		return s.do("PUT", path+"2", key, `{"cron":"`+times+`","timezone":"EST","send":{"target":"http://localhost:19999/"}}`)
	}
	put().want(201)
	for _, r := range []*response{
		s.do("GET", path, key, ""),
		s.do("GET", "/v1/schedules", key, ""),
		put(),
		s.do("PATCH", path, key, `{"description":"x"}`),
		s.do("POST", path+"/resume", key, ""),
		s.do("GET", "/v1/schedule-preview?timezone=EST&cron="+url.QueryEscape(times), key, ""),
	} {
		r.wantParts(200, `"in_words":"at 09:00, on the fifth Tuesday of the month, in February, EST"`,
			"it runs on the fifth Monday of the month: write TUE#5", "10:00 in America/New_York")
		if strings.Count(r.body, `-02-29T09:00:00-05:00"`) < 3 {
			t.Errorf("it lacks the next three runs: %s", r.body)
		}
	}
	if body := s.do("PATCH", path, key, `{"cron":"0 9 ? 2 MON#5","timezone":"America/New_York"}`).body; strings.Contains(body, "warnings") {
		t.Errorf("after following the advice: %s", body)
	}
}

func TestChangesOfQStashsWorkKeepItsTimeoutRangeAndTheirZone(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	const url, longer = "http://localhost:19999/", `{"delivery":{"timeout_ms":120000}}`
	s.do("POST", "/v2/schedules/"+url, key, "", "Upstash-Cron: CRON_TZ=Europe/Berlin 0 9 29 2 *", "Upstash-Schedule-Id: a", "Upstash-Timeout: 1m").want(200)
	s.do("PATCH", "/v1/schedules/a", key, `{"send_change":`+longer+`}`).wantParts(200, `"timeout_ms":120000`)
	s.do("PATCH", "/v1/schedules/a", key, `{"cron":"0 10 29 2 *"}`).wantParts(200, `"timezone":"Europe/Berlin"`)

	id := "hr_" + strings.TrimPrefix(s.publish(key, url, "", inAnHour, "Upstash-Timeout: 1m"), "msg_")
	s.do("PATCH", "/v1/deliveries/"+id, key, longer).wantParts(200, `"timeout_ms":120000`)
}

func TestSupportKeyRunsAScheduleOnceAfterAMissedRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newMatrixWorld(t)
		support := caller{token: w.post(w.shop.key, "/v1/keys", `{"scope":"support"}`)["api_key"]}
		run := "/v1/schedules/" + w.post(w.shop.key, "/v1/schedules", `{"cron":"* * * * *","send":{"target":"https://`+quietHost+`/"}}`)["id"] + "/run"
		account := "/v1/accounts/" + w.shop.ids["{account}"]
		for _, later := range []time.Duration{time.Minute, 11 * time.Minute} { // then the miss has left the list of runs
			w.call(support, "POST", run, "").refused(403, "no missed run")
			w.call(caller{token: adminToken}, "PATCH", account, `{"suspended":true}`).want(200)
			time.Sleep(3 * time.Minute)
			w.call(caller{token: adminToken}, "PATCH", account, `{"suspended":false}`).want(200)
			time.Sleep(later)
			w.call(support, "POST", run, "").want(202)
		}
		w.call(support, "POST", run, "").refused(403, "no missed run")
	})
}
