package client_test

import (
	"testing"

	"github.com/harepost/harepost/client"
)

func TestPolicyStatesOnlyItsOwnFields(t *testing.T) {
	const policy = `{"source":"account","max_attempts":15,"respect_retry_after":true,"retry_on":[409]}`
	s := serve(t, response{200, "", policy}, response{200, "", policy}, response{202, "", `{"queue_id":"hr_1","status":"queued"}`}, response{204, "", ``})
	c := s.client(client.Options{})
	want := client.DefaultPolicy{Source: "account", Policy: client.Policy{MaxAttempts: 15, RespectRetryAfter: new(true), RetryOn: &[]int{409}}}
	got, err := c.ChangeDefaultPolicy(t.Context(), client.Policy{MaxAttempts: 15})
	same(t, got, err, want)
	got, err = c.DefaultPolicy(t.Context())
	same(t, got, err, want)
	if _, err := c.Send(t.Context(), client.Send{Target: "https://a.example/", Delivery: &client.Policy{RetryOn: &[]int{}}}); err != nil {
		t.Fatal(err)
	}
	if err := c.DeleteDefaultPolicy(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.wants(
		request{"PATCH /v1/default-policy", key, `{"max_attempts":15}`},
		request{"GET /v1/default-policy", key, ""},
		request{"POST /v1/send", key, `{"target":"https://a.example/","delivery":{"retry_on":[]}}`},
		request{"DELETE /v1/default-policy", key, ""})
}
