package api

import (
	"strings"
	"testing"
)

func (w *auditWalk) qstashSchedules() {
	const path = "/v2/schedules/b"
	w.headers = []string{"Upstash-Cron: " + rarely, "Upstash-Schedule-Id: b"}
	w.ask("POST /v2/schedules/http://localhost:19999/"+hidden, hidden, 200, "schedule.created cron target")
	w.do("POST", "/v2/topics/timed/endpoints", w.key, `{"endpoints":[{"url":"http://localhost:19999/"}]}`)
	w.ask("POST /v2/schedules/timed", "", 200, "schedule.updated target send")
	w.headers = nil
	for _, method := range []string{"POST ", "PATCH "} {
		w.ask(method+path+"/pause", "", 200, "schedule.updated paused")
		w.ask(method+path+"/resume", "", 200, "schedule.updated paused")
	}
	w.ask("DELETE "+path, "", 200, "schedule.deleted")
}

func TestQStashScheduleIsReadBackRunAndReplaced(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target := s.account(), startReceiver(t, 200)
	const path, times = "/v2/schedules/job", "Upstash-Cron: CRON_TZ=Europe/Berlin " + rarely
	s.do("POST", "/v2/schedules/"+target.url+"/in?a=1", key, "hello", times, "Upstash-Schedule-Id: job", "Upstash-Method: GET",
		"Upstash-Forward-X-Job: report", "Upstash-Retries: 5", "Upstash-Queue-Name: jobs", "Upstash-Label: a,b",
		"Upstash-Flow-Control-Key: shop", "Upstash-Flow-Control-Value: rate=10, period=1m").wantParts(200, `{"scheduleId":"job"}`)
	s.do("GET", path, key, "").wantParts(200, `"cron":"CRON_TZ=Europe/Berlin `+rarely+`","destination":"`+target.url+`/in?a=1"`, `"isPaused":false`,
		`"X-Job":["report"]`, `"body":"hello"`, `"retries":5`, `"queueName":"jobs"`, `"label":"a"`, `"rate":10,"period":60`, `"nextScheduleTime":`)

	id := s.do("POST", "/v1/schedules/job/run", key, "").want(202)["queue_id"].(string)
	if got := target.next(t); got.method != "GET" || got.body != "hello" || got.header.Get("X-Job") != "report" {
		t.Errorf("the receiver got %+v", got)
	}
	if d := s.awaitFinal(key, id); d["queue"] != "jobs" {
		t.Errorf("the run is %v", d)
	}
	s.do("GET", "/v1/schedules/job?include=payload", key, "").wantParts(200, `"timezone":"Europe/Berlin"`)
	s.do("PATCH", path+"/pause", key, "")
	s.do("POST", "/v2/schedules/"+target.url, key, "", times, "Upstash-Schedule-Id: job", "Upstash-Delay: 10s").want(200)
	s.do("PUT", "/v1/schedules/native", key, `{"cron":"`+rarely+`","timezone":"Asia/Tokyo","send":{"target":"`+target.url+`"}}`).want(201)
	list := s.do("GET", "/v2/schedules", key, "")
	for _, part := range []string{
		`[{"scheduleId":"job"`, `"isPaused":true`, `"delay":10`, `"lastScheduleStates":{"msg_` + id[len("hr_"):] + `":"SUCCESS"}`,
		`},{"scheduleId":"native","cron":"CRON_TZ=Asia/Tokyo ` + rarely,
	} {
		if !strings.Contains(list.body, part) || strings.Contains(list.body, "hello") {
			t.Errorf("the list lacks %s, or has the old body: %s", part, list.body)
		}
	}
	s.do("DELETE", path, key, "")
	s.do("GET", path, key, "").wantParts(404, "job")
}

func TestQStashScheduleIsRefusedWithTheNameOfItsHeader(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	const path = "/v2/schedules/http://localhost:19999/"
	s.do("POST", path, key, "").wantParts(400, "Upstash-Cron: it is missing")
	s.do("POST", path, key, "", "Upstash-Cron: * * 32 * *").wantParts(400, "Upstash-Cron: in the day of month field")
	s.do("POST", path, key, "", "Upstash-Cron: @daily", "Upstash-Schedule-Id: a/b").wantParts(400, "Upstash-Schedule-Id")
	s.do("POST", path, key, "", "Upstash-Cron: @daily", "Upstash-Queue-Name: a/b").wantParts(400, "Upstash-Queue-Name")
	s.do("POST", "/v2/schedules/unknown", key, "", "Upstash-Cron: @daily").wantParts(404, "URL group")
	if list := s.do("GET", "/v2/schedules", key, ""); list.body != "[]" {
		t.Errorf("the list is %s", list.body)
	}
}
