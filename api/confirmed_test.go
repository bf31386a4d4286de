package api

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestBulkActionAffectsOnlyWhatItsDryRunHasCounted(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]func(s *testServer, key, field, value string) *response{
		"purge": func(s *testServer, key, field, value string) *response {
			return s.do("DELETE", "/v1/dead-letters?all=true&"+field+"="+url.QueryEscape(value), key, "")
		},
		"replay": func(s *testServer, key, field, value string) *response {
			if field == "as_of" {
				value = `"` + value + `"`
			}
			return s.do("POST", "/v1/dead-letters/replay", key, fmt.Sprintf(`{"filter":{},%q:%s}`, field, value))
		},
	} {
		s, key := startDev(t)
		s.createDeadLetters(t, key, 1, "")
		waiting := s.sendOK(key, later(startReceiver(t, 410).url, ""))
		counted := request(s, key, "dry_run", "true").want(200)
		must.Equal(t, name+": counted", counted["matched"], any(2.0))

		s.do("POST", "/v1/deliveries/"+waiting+"/run", key, "").want(202)
		s.awaitFinal(key, waiting)
		s.createDeadLetters(t, key, 1, "")
		must.Equal(t, name+": a new count", request(s, key, "dry_run", "true").want(200)["matched"], any(5.0))
		j := s.awaitJob(key, request(s, key, "as_of", counted["as_of"].(string)).want(202)["job_id"].(string))
		must.Equal(t, name+": done", j["done"], any(2.0))
		request(s, key, "as_of", "earlier").refused(400, "as_of")
	}
}

func TestCancellationAsOfItsDryRunIncludesOnlyWhatWasRetryingThen(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	broken := startReceiver(t, 500)
	fail := func(id string, attempts int) {
		s.do("POST", "/v1/deliveries/"+id+"/run", key, "").want(202)
		eventually(t, "the attempt has failed", func() bool {
			return len(s.do("GET", "/v1/deliveries/"+id, key, "").want(200)["attempts"].([]any)) == attempts
		})
	}
	send := later(broken.url, `,"delivery":{"base_delay_ms":600000,"jitter":"none"}`)
	counted, failsLater, dead := s.sendOK(key, send), s.sendOK(key, send), s.createDeadLetters(t, key, 1, "")[0]
	fail(counted, 1)
	const filter = `{"filter":{"status":"retrying"},`
	asOf := s.do("POST", "/v1/deliveries/change", key, filter+`"change":{"delay_ms":0},"dry_run":true}`).want(200)["as_of"].(string)
	fail(counted, 2)
	fail(failsLater, 1)
	s.do("PATCH", "/v1/deliveries/"+dead, key, `{"replay":true,"delay_ms":3600000}`).want(200)

	s.awaitJob(key, s.do("POST", "/v1/deliveries/cancel", key, filter+`"as_of":"`+asOf+`"}`).want(202)["job_id"].(string))
	for id, want := range map[string]any{counted: "canceled", failsLater: "retrying", dead: "retrying"} {
		must.Equal(t, "the status", s.do("GET", "/v1/deliveries/"+id, key, "").want(200)["status"], want)
	}
}

func TestRepeatOfAChangeIsRecognizedByItsTextAndNotByItsTime(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	s.sendOK(key, later(startReceiver(t, 200).url, ""))
	const filter = `{"filter":{},"change":`
	asOf := s.do("POST", "/v1/deliveries/change", key, filter+`{"delay_ms":7200000,"replay":true},"dry_run":true}`).want(200)["as_of"].(string)
	start := func(change string) any {
		id := s.do("POST", "/v1/deliveries/change", key, filter+change+`,"as_of":"`+asOf+`"}`).want(202)["job_id"]
		s.awaitJob(key, id.(string))
		return id
	}
	first := start(`{"delay_ms":7200000,"replay":true}`)
	must.Equal(t, "the job of a repeat", start(`{"replay": true, "delay_ms": 7200000}`), first)
	must.Equal(t, "another change has the same job", start(`{"delay_ms":7300000,"replay":true}`) == first, false)
}

func TestDestinationFilterTakesAHostWithAPort(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target := startReceiver(t, 200).url
	s.sendOK(key, later(target, ""))
	u, err := url.Parse(target)
	must.NoError(t, err)
	for destination, want := range map[string]int{u.Host: 1, "http://" + u.Host: 1, "https://" + u.Host: 0, u.Hostname() + ":1": 0, "1" + u.Host[2:]: 0} {
		must.Equal(t, destination, len(s.do("GET", "/v1/deliveries?destination="+destination, key, "").want(200)["data"].([]any)), want)
	}
	s.do("GET", "/v1/deliveries?destination="+u.Hostname(), key, "").refused(400, "destination")
}

func TestApplicationNeedsANameAndTheAuditTrailFindsIt(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	s.do("POST", "/api/v1/app", key, `{"name":" \u00a0 "}`).want(422)
	s.do("POST", "/api/v1/app", key, `{"name":"Acme Corp","uid":"acme"}`).want(201)
	s.do("POST", "/api/v1/app", key, `{"name":"Acme Corporation","uid":"other"}`).want(201)
	must.Equal(t, "its entries", len(s.do("GET", "/v1/audit?object=Acme+Corp", key, "").want(200)["data"].([]any)), 1)
}

func TestReplayCountsTheDeliveriesThatHaveArrived(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	ids := s.createDeadLetters(t, key, 1, "")
	id := s.do("POST", "/v1/dead-letters/replay", key, `{"filter":{}}`).want(202)["job_id"].(string)
	await := func(id, want string) {
		t.Helper()
		eventually(t, "the job has "+want, func() bool { return fmt.Sprint(s.awaitJob(key, id)["attempts"]) == want })
	}
	await(id, "map[delivered:0 failed:2 waiting:0]")
	s.awaitFinal(key, ids[0])
	repair := `{"filter":{"status":"dead_letter"},"change":{"replay":true,"target":"` + startReceiver(t, 200).url + `"}}`
	await(s.do("POST", "/v1/deliveries/change", key, repair).want(202)["job_id"].(string), "map[delivered:1 failed:0 waiting:0]")
	await(id, "map[delivered:0 failed:2 waiting:0]")
}

func TestURLRowsCountOrderedAndQueuedSends(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	host := startReceiver(t, 200).url
	for range 3 {
		s.sendOK(key, later(host+"/ordered", `,"ordering_key":"k"`))
		s.sendOK(key, later(host+"/queued", `,"queue":"q"`))
	}
	s.sendOK(key, later(host+"/behind", `,"queue":"q"`))
	s.sendOK(key, later(startReceiver(t, 200).url+"/queued", `,"queue":"q"`))
	s.engine.AwaitViews()
	address := host[len("http://"):]
	list := s.do("GET", "/v1/destinations?urls=true&prefix="+address, key, "").want(200)["data"].([]any)
	must.Equal(t, "the destinations with that address", len(list), 1)
	got := map[any]any{}
	for _, row := range list[0].(map[string]any)["urls"].(map[string]any)["data"].([]any) {
		got[row.(map[string]any)["destination"]] = row.(map[string]any)["pending"]
	}
	must.Equal(t, "the rows", got, map[any]any{host + "/ordered": 3.0, host + "/queued": 3.0, host + "/behind": 1.0})
}

func TestPeakOfPendingDoesNotFall(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	peak := func() (n float64) {
		s.engine.AwaitViews()
		for _, bucket := range s.do("GET", "/v1/stats", key, "").want(200)["buckets"].([]any) {
			n = max(n, bucket.(map[string]any)["pending"].(float64))
		}
		return n
	}
	must.Equal(t, "the peak without traffic", peak(), 0.0)
	id := s.sendOK(key, later(startReceiver(t, 200).url, ""))
	shown := peak()
	s.do("POST", "/v1/deliveries/"+id+"/cancel", key, "").want(200)
	must.Equal(t, "the peak is kept", shown > 0 && peak() == shown, true)
}

func TestSearchFindsASendByAPartOfItsURL(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	host := startReceiver(t, 200).url
	id := s.sendOK(key, later(host+"/orders/137", ""))
	s.sendOK(key, later(host+"/orders/138", ""))
	for text, want := range map[string]int{"/orders/137": 1, "/orders/": 2, "/orders/139": 0, "orders": 0} {
		must.Equal(t, "the hits for "+text, len(s.do("GET", "/v1/search?kind=delivery&q="+text, key, "").want(200)["data"].([]any)), want)
	}
	s.do("GET", "/v1/search?q=/orders/137", key, "").wantParts(200, id, `"match":"url"`)
}

func TestNotFoundNamesTheKindOfObject(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	for path, kind := range map[string]string{"/v1/deliveries/x": "delivery", "/v1/jobs/x": "job", "/v1/schedules/x": "schedule", "/api/v1/background-task/x": "task"} {
		s.do("GET", path, key, "").wantParts(404, "there is no such "+kind)
	}
}
