package api

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// edited returns what a GET shows, after edit has changed it.
func (s *testServer) edited(path, key string, edit func(v map[string]any)) string {
	s.t.Helper()
	v := s.do("GET", path, key, "").want(200)
	edit(v)
	body, err := json.Marshal(v)
	must.NoError(s.t, err)
	return string(body)
}

func sendIn(schedule map[string]any) map[string]any { return schedule["send"].(map[string]any) }

func TestScheduleThatIsWrittenBackKeepsItsBodyAndHeaders(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target := s.trustedKey(), startReceiver(t, 200)
	request := `{"target":"` + target.url + `","headers":{"X-Token":"s3cret"}`
	s.do("PUT", "/v1/schedules/a", key, `{"cron":"@yearly","send":`+request+`,"body":{"a":1},"callback":`+request+`}}}`).want(201)
	edits := map[string]func(map[string]any){
		"the times":     func(v map[string]any) { v["cron"] = "0 0 2 1 *" },
		"the labels":    func(v map[string]any) { sendIn(v)["labels"] = []string{"new"} },
		"the URL's end": func(v map[string]any) { sendIn(v)["target"] = target.url + "/new" },
		"picked fields": func(v map[string]any) {
			for name := range v {
				if name != "cron" && name != "send" {
					delete(v, name)
				}
			}
		},
	}
	for what, edit := range edits {
		for _, to := range []string{"PUT /v1/schedules/a", "PATCH /v1/schedules/a", "PUT /v1/schedules/b", "POST /v1/schedules"} {
			method, path, _ := strings.Cut(to, " ")
			if what == "picked fields" && !strings.HasSuffix(path, "/a") {
				continue // nothing says what they are a copy of
			}
			a := s.do(method, path, key, s.edited("/v1/schedules/a", key, edit))
			stored := a.want(a.status)
			must.Equal(t, what+" with "+to+": "+a.body, a.want2xx() && stored["warnings"] == nil, true)
			s.do("POST", "/v1/schedules/"+stored["id"].(string)+"/run", key, "").want(202)
			run, callback := target.next(t), target.next(t)
			got := []string{run.body, run.header.Get("Content-Type"), run.header.Get("X-Token"), callback.header.Get("X-Token")}
			must.Equal(t, what+" with "+to, strings.Join(got, " "), `{"a":1} application/json s3cret s3cret`)
		}
	}
}

func TestScheduleThatCannotBeWrittenBackIsRefused(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, url, other := s.trustedKey(), startReceiver(t, 200).url, startReceiver(t, 200).url
	const path = "/v1/schedules/a"
	s.do("PUT", path, key, `{"cron":"@yearly","send":{"target":"`+url+`","headers":{"X-Token":"s3cret"},"body":{"a":1}}}`).want(201)
	before := s.do("GET", path+"?include=payload", key, "").body
	for words, edit := range map[string]func(map[string]any){
		"timezone":        func(v map[string]any) { v["time_zone"] = "Europe/Berlin" },
		"send.target":     func(v map[string]any) { v["target"] = other },
		"send.method":     func(v map[string]any) { v["method"] = "PUT" },
		"X-Token":         func(v map[string]any) { sendIn(v)["target"] = other },
		"include=payload": func(v map[string]any) { v["id"] = "of-another-server" },
	} {
		s.do("PUT", path, key, s.edited(path, key, edit)).refused(400, words)
	}
	s.do("PATCH", path, key, `{"send":{"target":"`+url+`"}}`).refused(400, "send_change")
	s.do("PATCH", path, key, `{"id":"b"}`).refused(400, "id")
	s.do("PATCH", path, key, `{"max_attempts":3}`).refused(400, "send.delivery.max_attempts")
	s.do("POST", "/v1/schedules", key, `{"id":"b",`+rareSchedule[1:]).refused(400, "PUT /v1/schedules/{id}")
	must.Equal(t, "the schedule", s.do("GET", path+"?include=payload", key, "").body, before)

	s.do("PATCH", path, key, `{"send":{"target":"`+other+`","headers":null,"body":null}}`).wantParts(200, `"body_bytes":0`)
}

func TestScheduleThatIsWrittenBackKeepsItsCredentials(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target, other := s.trustedKey(), startReceiver(t, 200), startReceiver(t, 200)
	const path = "/v1/schedules/a"
	request := `{"target":"` + target.url + `","headers":{"Authorization":"Bearer s3cret"}`
	s.do("PUT", path, key, `{"cron":"`+leapDay+`","send":`+request+`,"callback":`+request+`}}}`).want(201)
	read := s.do("GET", path+"?include=payload", key, "").body
	must.Equal(t, "the masks", strings.Count(read, `"***"`), 2)

	s.do("PUT", path, key, strings.Replace(read, leapDay, "0 1 29 2 *", 1)).want(200)
	s.do("POST", path+"/run", key, "").want(202)
	for _, what := range []string{"the run", "its callback"} {
		must.Equal(t, "the credential of "+what, target.next(t).header.Get("Authorization"), "Bearer s3cret")
	}

	v2 := func(url, credential string) *response {
		return s.do("POST", "/v2/schedules/"+url, key, "", "Upstash-Cron: "+leapDay, "Upstash-Schedule-Id: b", "Upstash-Forward-Authorization: "+credential)
	}
	v2(target.url, "Bearer other").wantWarning(200, "")
	v2(target.url, "***").wantWarning(200, "")
	s.do("POST", "/v1/schedules/b/run", key, "").want(202)
	must.Equal(t, "the credential of /v2", target.next(t).header.Get("Authorization"), "Bearer other")
	v2(other.url, "***").refused(400, "Authorization", "give the real value")
	s.do("PUT", path, key, strings.ReplaceAll(read, target.url, other.url)).refused(400, "Authorization", "give the real value")
}

func TestRedactedScheduleIsWrittenBackOnlyAsItIs(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target := s.trustedKey(), startReceiver(t, 200)
	const path = "/v1/schedules/a"
	s.do("POST", "/v2/schedules/"+target.url, key, "s3cret", "Upstash-Cron: "+leapDay, "Upstash-Schedule-Id: a",
		"Upstash-Forward-X-Token: s3cret", "Upstash-Redact-Fields: body,header[X-Token]").want(200)
	for _, from := range []string{path, path + "?include=payload"} {
		s.do("PUT", path, key, s.edited(from, key, func(v map[string]any) { v["description"] = from })).wantParts(200, `"qstash":true`)
		s.do("PUT", path, key, s.edited(from, key, func(v map[string]any) { sendIn(v)["sign"] = true })).refused(400, "send_change")
	}
	must.Equal(t, "a redacted value is revealed", strings.Contains(s.do("GET", path+"?include=payload", key, "").body, "s3cret"), false)
	s.do("POST", path+"/run", key, "").want(202)
	run := target.next(t)
	must.Equal(t, "the run", run.body+" "+run.header.Get("X-Token"), "s3cret s3cret")
}

func TestScheduleHonoursItsIdempotencyKey(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	v1 := func(body string, headers ...string) any {
		return s.do("POST", "/v1/schedules", key, body, headers...).want(201)["id"]
	}
	first := v1(rareSchedule, "Idempotency-Key: a").(string)
	s.do("PATCH", "/v1/schedules/"+first, key, `{"description":"edited"}`).want(200)
	s.do("POST", "/v1/schedules", key, rareSchedule, "Idempotency-Key: a").wantParts(201, first, "edited")
	v2 := func(headers ...string) any {
		return s.do("POST", "/v2/schedules/http://localhost:19999/", key, "", append(headers, "Upstash-Cron: "+leapDay)...).want(200)["scheduleId"]
	}
	must.Equal(t, "the repeat under /v2", v2("Idempotency-Key: a"), v2("Idempotency-Key: a"))

	v1(rareSchedule, "Idempotency-Key: b")
	v1(`{"paused":true,`+rareSchedule[1:], "Idempotency-Key: a")
	v1(rareSchedule)
	v1(rareSchedule)
	v2()
	must.Equal(t, "the schedules", len(s.do("GET", "/v1/schedules", key, "").want(200)["data"].([]any)), 7)
}

func TestScheduleHasTheTimeoutOfAJob(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	f := func(cron, more, want string) {
		t.Helper()
		s.do("POST", "/v1/schedules", key, `{"paused":true,"cron":"`+cron+`","send":{"target":"http://localhost:19999/"`+more+`}}`).wantParts(201, want)
	}
	f("@daily", "", `"timeout_ms":900000,`)
	f("*/2 * * * *", "", `"timeout_ms":120000,`)
	f("@daily", `,"delivery":{"timeout_ms":10000}`, `"timeout_ms":10000,`)
	f("@daily", `,"callback":{"target":"http://localhost:19999/"}`, `"timeout_ms":30000,`)
	s.do("PATCH", "/v1/default-policy", key, `{"max_attempts":2}`).want(200)
	f("@daily", "", `"timeout_ms":900000,`)
	s.do("PATCH", "/v1/default-policy", key, `{"timeout_ms":20000}`).want(200)
	f("@daily", "", `"timeout_ms":20000,`)
}
