package api

import (
	"fmt"
	"testing"
)

// A flow key is shown with the delivery, and every send of a batch may have one.
func TestFlowKeyIsShown(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target := startReceiver(t, 200).url
	one := s.do("POST", "/v1/send", key, fmt.Sprintf(`{"target":%q,"flow_key":"shop","rate":5}`, target)).want(202)
	batch := s.do("POST", "/v1/send/batch", key, fmt.Sprintf(`[{"target":%q,"flow_key":"b","parallelism":2},{"target":%q,"rate":1},{"target":%q}]`, target, target, target)).want(202)
	results := batch["results"].([]any)
	if status := results[1].(map[string]any)["status"]; status != 400.0 {
		t.Errorf("a rate without a flow in a batch: %v, want 400", results[1])
	}
	for id, want := range map[any]any{
		one["queue_id"]:                         "shop",
		results[0].(map[string]any)["queue_id"]: "b",
		results[2].(map[string]any)["queue_id"]: nil,
	} {
		if got := s.do("GET", "/v1/deliveries/"+id.(string), key, "").want(200)["flow_key"]; got != want {
			t.Errorf("flow_key is %v, want %v", got, want)
		}
	}
}

func TestQuotaIsSetShownAndRemoved(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target := startReceiver(t, 200).url
	send := func(fields string) *response {
		return s.do("POST", "/v1/send", key, fmt.Sprintf(`{"target":%q,%s}`, target, fields))
	}
	for fields, words := range map[string]string{
		`"quota":{"limit":1,"period_seconds":1}`:                       "flow_key",
		`"flow_key":"a","quota":5`:                                     "an object",
		`"flow_key":"a","quota":{"limit":1}`:                           "period_seconds",
		`"flow_key":"a","quota":{"limit":0,"period_seconds":1}`:        "quota.limit",
		`"flow_key":"a","quota":{"limit":1,"period_seconds":31622401}`: "31622400",
	} {
		send(fields).refused(400, words)
	}
	s.awaitFinal(key, send(`"flow_key":"a","quota":{"limit":3,"period_seconds":604800}`).want(202)["queue_id"].(string))
	for _, c := range [][2]string{
		{`{}`, "3 604800 1 true"},
		{`{"quota":{"limit":9,"period_seconds":3600,"used":0}}`, "9 3600 1 true"},
		{`{"reset_quota":true}`, "9 3600 0 false"},
		{`{"quota":null}`, "<nil> <nil> <nil> false"},
	} {
		q, _ := s.do("PATCH", "/v1/destinations/flow:a", key, c[0]).want(200)["data"].([]any)[0].(map[string]any)["quota"].(map[string]any)
		if got := fmt.Sprint(q["limit"], q["period_seconds"], q["used"], q["period_ends_at"] != nil); got != c[1] {
			t.Errorf("after %s the quota is %s, want %s", c[0], got, c[1])
		}
	}
}
