package api

import "testing"

// A batch is delivered in order, a dead letter blocks its key, and lookups, lists and jobs show the
// key.
func TestOrderingIsShown(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	bad, good := startReceiver(t, 404), startReceiver(t, 200)
	body, headers := batchOf(false,
		`{"target":"`+bad.url+`","ordering_key":"k","on_failure":"skip"}`,
		`{"target":"`+bad.url+`","ordering_key":"k"}`,
		`{"target":"`+good.url+`","ordering_key":"k","on_failure":"block"}`,
		`{"target":"`+good.url+`"}`,
	)
	var ids []string
	for _, r := range results(t, s.do("POST", "/v1/send/batch", key, body, headers...).want(202)) {
		ids = append(ids, r["queue_id"].(string))
	}
	for i, want := range []string{"skip", "block", "", ""} {
		if i == 2 {
			continue
		}
		d := s.awaitFinal(key, ids[i])
		if got, _ := d["on_failure"].(string); got != want || (want != "") != (d["ordering_key"] == "k") || d["waiting_for"] != nil {
			t.Errorf("send %d: %v", i, d)
		}
	}
	d := s.do("GET", "/v1/deliveries/"+ids[2], key, "").want(200)
	if d["status"] != "queued" || d["ordering_key"] != "k" || d["on_failure"] != "block" || d["waiting_for"] != "order" {
		t.Errorf("behind a dead letter: %v", d)
	}
	for query, want := range map[string]int{"?ordering_key=k": 3, "?ordering_key=other": 0, "": 4} {
		page := s.do("GET", "/v1/deliveries"+query, key, "").want(200)
		if got := len(page["data"].([]any)); got != want {
			t.Errorf("%s: %d deliveries, want %d", query, got, want)
		}
	}
	if job := s.do("DELETE", "/v1/dead-letters?ordering_key=other&dry_run=true", key, "").want(200); job["matched"] != 0.0 {
		t.Errorf("another key: %v", job)
	}
	job := s.do("DELETE", "/v1/dead-letters?ordering_key=k&status=rejected", key, "").want(202)
	if f := job["filter"].(map[string]any); f["ordering_key"] != "k" {
		t.Errorf("the job's filter: %v", f)
	}
	if d := s.awaitFinal(key, ids[2]); d["status"] != "delivered" || d["waiting_for"] != nil {
		t.Errorf("after the purge: %v", d)
	}
}
