package api

import (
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
