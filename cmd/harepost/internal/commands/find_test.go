package commands

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
)

func TestFindListsMatchesAndFailsWithoutOne(t *testing.T) {
	const order = `{"kind":"message","id":"msg_1","match":"event_id","exact":true,"title":"ord_123","event_type":"order.paid",
		"account":{"id":"acc_1","name":"Tea"},"application":{"id":"app_1","uid":"acme","name":"Acme"}}`
	_, env := cmdtest.CannedAPI(t, map[string][]string{
		"GET /v1/search?limit=25&q=acme+ord_123":            {`200 {"data":[` + order + `],"more":false,"complete":true}`},
		"GET /v1/search?app=acme&kind=message&limit=1&q=eu": {`200 {"data":[` + order + `],"more":true,"complete":true}`},
		"GET /v1/search?limit=25&q=acme+123":                {`200 {"data":[{"kind":"application","id":"app_1","match":"name"}],"complete":true}`},
		"GET /v1/search?limit=25&q=nothing":                 {`200 {"data":[],"more":false,"complete":false}`},
		"GET /v1/search?limit=25&q=k":                       {`200 {"data":[],"next_cursor":"hr_2"}`},
		"GET /v1/search?cursor=hr_2&limit=25&q=k": {`200 {"data":[{"kind":"delivery","id":"hr_1","match":"label","exact":true}],
			"searched":["ids"],"not_searched":["the older ones"],"next_cursor":"hr_0"}`},
		"GET /v1/search?cursor=hr_0&limit=25&q=k": {`200 {"data":[],"complete":true,"searched":["ids","labels"],"not_searched":["hashes"]}`},
	})
	for _, c := range []struct {
		args           string
		status         int
		stdout, stderr string
	}{
		{"--api-key=k acme ord_123", exit.OK, "message msg_1 acme event_id ord_123 (order.paid)", ""},
		{"--admin-token=t acme ord_123", exit.OK, "message msg_1 Tea acme event_id", ""},
		{"--api-key=k --json acme ord_123", exit.OK, `"complete": true`, ""},
		{"--api-key=k --app=acme --kind=message --limit=1 eu", exit.OK, "msg_1", "More matches"},
		{"--api-key=k acme 123", exit.OK, "app_1", "Nothing matches exactly"},
		{"--api-key=k nothing", exit.NotFound, "", "too much to search"},
		{"--api-key=k k", exit.OK, "delivery hr_1 - label", "Not searched:\n  the older ones\nTo search older deliveries, repeat this with --cursor hr_0"},
		{"--api-key=k k --cursor hr_0", exit.NotFound, "", "Searched:\n  ids\n  labels\nNot searched:\n  hashes\n"},
		{"--api-key=k --json nothing", exit.NotFound, `"data": []`, "--payload"},
		{"--admin-token=t --app=acme eu", exit.Usage, "", "--account-id"},
	} {
		status, stdout, stderr := runHere(t, append([]string{"find", "--url", strings.TrimPrefix(env[0], "HAREPOST_URL=")}, strings.Fields(c.args)...)...)
		if status != c.status || !strings.Contains(strings.Join(strings.Fields(stdout), " "), c.stdout) || !strings.Contains(stderr, c.stderr) {
			t.Errorf("find %s exits with %d:\n%s\n%s", c.args, status, stdout, stderr)
		}
	}
}

func TestListDoesNotTakeAnEmptyPageForTheResult(t *testing.T) {
	_, env := cmdtest.CannedAPI(t, map[string][]string{
		"GET /v1/deliveries?idempotency_key=old&limit=25":           {`200 {"data":[],"next_cursor":"c"}`},
		"GET /v1/deliveries?cursor=c&idempotency_key=old&limit=25":  {`200 {"data":[{"queue_id":"hr_1"}],"next_cursor":null}`},
		"GET /v1/deliveries?idempotency_key=lost&limit=25":          {`200 {"data":[],"next_cursor":"c"}`},
		"GET /v1/deliveries?cursor=c&idempotency_key=lost&limit=25": {`403 {"error":"the key has expired"}`},
	})
	list := func(key string) (int, string, string) {
		return runHere(t, "deliveries", "list", "--url", strings.TrimPrefix(env[0], "HAREPOST_URL="), "--api-key=k", "--idempotency-key", key)
	}
	if status, stdout, stderr := list("old"); status != exit.OK || !strings.Contains(stdout, "hr_1") {
		t.Errorf("exits with %d:\n%s\n%s", status, stdout, stderr)
	}
	if status, stdout, stderr := list("lost"); status == exit.OK || stdout != "" || !strings.HasPrefix(stderr, "The search has not ended: repeat the command with --cursor c") {
		t.Errorf("exits with %d:\n%s\n%s", status, stdout, stderr)
	}
}
