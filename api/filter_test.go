package api

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

// sendWithParams makes a pending delivery with parameters that only the server itself can set.
func (s *testServer) sendWithParams(key string, p engine.Params) string {
	s.t.Helper()
	k, err := s.engine.AuthenticateKey([]byte(key))
	must.NoError(s.t, err)
	receipt, err := s.engine.Send(s.t.Context(), k.Account, &engine.Send{
		Target: engine.Target{URL: "http://127.0.0.1:1/", Scheme: "http", Host: "127.0.0.1", Port: 1, URI: "/"},
		Method: "POST", Policy: engine.Policy{MaxAttempts: 1, Timeout: time.Second}, NotBefore: time.Now().Add(time.Hour), Params: p,
	})
	must.NoError(s.t, err)
	return receipt.ID.String()
}

func TestListsAndJobsFilterByQueueScheduleAndCallback(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	plain := s.sendWithParams(key, engine.Params{})
	for _, c := range []struct {
		field, value string
		match, other engine.Params
	}{
		{"queue", "a", engine.Params{Queue: "a"}, engine.Params{Queue: "b"}},
		{"schedule_id", "a", engine.Params{ScheduleID: "a"}, engine.Params{ScheduleID: "b"}},
		{"callback_of", "msg_" + plain[3:], engine.Params{CallbackOf: plain}, engine.Params{CallbackOf: engine.DeliveryID{1}.String()}},
	} {
		id := s.sendWithParams(key, c.match)
		s.sendWithParams(key, c.other)
		if got := idsOf(s.do("GET", "/v1/deliveries?"+c.field+"="+c.value, key, "").want(200)); !slices.Equal(got, []string{id}) {
			t.Errorf("%s lists %v, want %s", c.field, got, id)
		}
		j := s.do("POST", "/v1/deliveries/cancel", key, `{"filter":{"`+c.field+`":"`+c.value+`"}}`).want(202)
		j = s.awaitJob(key, j["job_id"].(string))
		if canceled := idsOf(s.do("GET", "/v1/deliveries?status=canceled", key, "").want(200)); j["done"] != 1.0 || !slices.Contains(canceled, id) {
			t.Errorf("%s: the job is %v, and has canceled %v", c.field, j, canceled)
		}
	}
	s.do("GET", "/v1/deliveries?callback_of=nope", key, "").refused(400, "callback_of", "nope", "hr_")
}

func TestDeliveryIsFoundByItsQStashID(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	id := s.sendWithParams(key, engine.Params{})
	messageID := strings.Replace(id, "hr_", "msg_", 1)
	s.do("GET", "/v1/search?q="+messageID, key, "").wantParts(200, `"kind":"delivery","id":"`+id+`"`)
	s.do("GET", "/v1/deliveries/"+messageID, key, "").wantParts(200, `"queue_id":"`+id+`"`)
	s.do("POST", "/v1/deliveries/"+messageID+"/cancel", key, "").wantParts(200, `"status":"canceled"`)
	s.do("GET", "/v1/deliveries/"+messageID, s.account(), "").want(404)
}

func TestFilterThatCanMatchNothingGetsAWarning(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const day, next = "2027-01-04T00:00:00Z", "2027-01-05T00:00:00Z"
	for query, want := range map[string]string{
		"since=" + day + "&until=" + day:  "the next day",
		"since=" + next + "&until=" + day: "since " + next + " is not earlier than until " + day,
		"target=shop.example.com/hooks":   "begin it with https://",
		"target=/hooks":                   "begin it with https://",
		"cause=timout":                    "the error codes are http_status, timeout",

		"since=" + day + "&until=" + next: "", "since=" + next: "", "until=" + day: "", "cause=expired": "",
		"target=https://shop.example.com": "", "target=HTTP://shop": "", "target=http": "",
	} {
		values, _ := url.ParseQuery(query)
		filter := map[string]string{}
		for name := range values {
			filter[name] = values.Get(name)
		}
		encoded, _ := json.Marshal(filter)
		body := `{"filter":` + string(encoded)
		for _, a := range []*response{
			s.do("GET", "/v1/deliveries?"+query, key, ""), s.do("GET", "/v1/dead-letters?"+query, key, ""), s.do("GET", "/v1/failures?"+query, key, ""),
			s.do("DELETE", "/v1/dead-letters?dry_run=true&"+query, key, ""), s.do("POST", "/v1/dead-letters/replay", key, body+"}"),
			s.do("POST", "/v1/deliveries/cancel", key, body+`,"dry_run":true}`), s.do("POST", "/v1/deliveries/change", key, body+`,"change":{"delay_ms":0}}`),
		} {
			if a.status >= 300 || !strings.Contains(a.body, want) || strings.Contains(a.body, `"warnings"`) != (want != "") {
				t.Errorf("%s with %s: %d %s, want the warning %q", a.what, query, a.status, a.body, want)
			}
		}
	}
	s.do("GET", "/v1/audit?since="+day+"&until="+day, key, "").wantParts(200, "the next day")
}
