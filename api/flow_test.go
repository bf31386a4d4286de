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
