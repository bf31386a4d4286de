package client_test

import (
	"slices"
	"testing"

	"github.com/harepost/harepost/client"
)

func TestDeliveriesFollowsCursor(t *testing.T) {
	item := func(id string) string {
		return `{"queue_id":"` + id + `","target":"t","method":"POST","status":"queued","last_status":null,"idempotency_key":null,` +
			`"created_at":"2026-06-10T14:22:10Z","updated_at":"2026-06-10T14:22:10Z","attempts":3}`
	}
	s := serve(t,
		response{200, "", `{"data":[` + item("hr_3") + `,` + item("hr_2") + `],"next_cursor":"c+1"}`},
		response{200, "", `{"data":[],"next_cursor":"c2"}`},
		response{200, "", `{"data":[` + item("hr_1") + `],"next_cursor":null}`})
	f := client.Filter{Status: "dead_letter", Target: "https://a/", Host: "a", Label: "l", IdempotencyKey: "k",
		Since: at("2026-06-10T14:22:10+02:00"), Until: at("2026-06-11T00:00:00Z"), Limit: 2}
	var ids []string
	for d, err := range s.client(client.Options{}).Deliveries(t.Context(), f) {
		if err != nil {
			t.Fatal(err)
		}
		if d.Attempts != 3 {
			t.Errorf("%d attempts, want the count 3", d.Attempts)
		}
		ids = append(ids, d.QueueID)
	}
	if want := []string{"hr_3", "hr_2", "hr_1"}; !slices.Equal(ids, want) {
		t.Errorf("listed %v, want %v", ids, want)
	}
	query := func(cursor string) string {
		return "GET /v1/deliveries?" + cursor + "host=a&idempotency_key=k&label=l&limit=2&since=2026-06-10T12%3A22%3A10Z&status=dead_letter&target=https%3A%2F%2Fa%2F&until=2026-06-11T00%3A00%3A00Z"
	}
	s.wants(request{query(""), key, ""}, request{query("cursor=c%2B1&"), key, ""}, request{query("cursor=c2&"), key, ""})
}

func TestListEndsWithItsError(t *testing.T) {
	s := serve(t, response{400, "", `{"error":"bad cursor"}`})
	n := 0
	for _, err := range s.client(client.Options{}).Deliveries(t.Context(), client.Filter{}) {
		if n++; err == nil || n > 1 {
			t.Fatalf("element %d: %v", n, err)
		}
	}
	s.wants(request{"GET /v1/deliveries?limit=100", key, ""})
}

func TestDeadLettersFollowsCursor(t *testing.T) {
	s := serve(t, response{200, "", `{"data":[{"queue_id":"hr_2"}],"next_cursor":"c"}`}, response{200, "", `{"data":[{"queue_id":"hr_1"}],"next_cursor":null}`})
	var ids []string
	for d, err := range s.client(client.Options{}).DeadLetters(t.Context(), client.Filter{Status: "rejected"}) {
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, d.QueueID)
	}
	if !slices.Equal(ids, []string{"hr_2", "hr_1"}) {
		t.Error(ids)
	}
	s.wants(request{"GET /v1/dead-letters?limit=100&status=rejected", key, ""}, request{"GET /v1/dead-letters?cursor=c&limit=100&status=rejected", key, ""})
}

func TestIteratorStopsOnBreak(t *testing.T) {
	s := serve(t, response{200, "", `{"data":[{"queue_id":"hr_2"},{"queue_id":"hr_1"}],"next_cursor":"c"}`})
	for range s.client(client.Options{}).Deliveries(t.Context(), client.Filter{}) {
		break
	}
	s.wants(request{"GET /v1/deliveries?limit=100", key, ""})
}
