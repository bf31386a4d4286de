package main

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
)

func TestFilterIsTriedAndExplainsSkippedMessages(t *testing.T) {
	s := openShop(t)
	const filter = `{"data":{"id":{"$eq":9007199254740993}}}`
	s.run("endpoints filter show acme erp", exit.OK, "no filter")
	s.run("endpoints filter set acme erp --filter @"+cmdtest.TempFile(t, cmdtest.UTF16(filter+"\r\n")), exit.OK, filter)
	s.run(`endpoints filter set acme erp --filter {"data":{"$gtee":1}}`, exit.Refused, "$gtee")
	s.run("endpoints get acme erp", exit.OK, "features      filter")

	const try = "endpoints filter try acme erp "
	s.run(try+`--event-type paid -d {"id":9007199254740993}`, exit.OK, "passes")
	s.run(try+`--event-type paid -d {"id":9007199254740992}`, exit.Failed, "data.id does not match")
	s.run(try+"--message ord_1 --json", exit.Failed, `"matches": false`)
	s.run(try+`--message ord_1 --filter {"topic":"order.paid"}`, exit.OK, "passes")
	s.run(try+"--message ord_2", exit.NotFound, "ord_2")
	s.run(try+"--message ord_1 -d {}", exit.Usage, "cannot be combined")
	s.run(try+"-d {}", exit.Usage, "--event-type")

	s.run("endpoints test acme erp", exit.Conflict, "nothing was sent", "harepost endpoints filter try acme erp --message msg_")
	s.run("messages send acme order.paid -d {} --event-id ord_2", exit.OK, "has skipped it")
	s.run("messages get acme ord_2", exit.OK, "skipped, filter: the message did not pass", "harepost endpoints filter try acme erp --message ord_2")
	s.run("endpoints get acme erp", exit.OK, "its filter has dropped the last")
	s.run("endpoints list acme", exit.OK, "filter drops all")
	s.run(`endpoints filter set acme erp --filter {"data":{"success":true}}`, exit.OK)
	s.run("endpoints test acme erp", exit.OK, "svix.ping")
	s.run("endpoints filter remove acme erp", exit.OK, "no filter")
}

func TestFilterCommandsWarnOfDottedKey(t *testing.T) {
	s := openShop(t)
	const filter, warning = `{"data":{"user.id":7}}`, `warning: the filter's name "user.id" is no path`
	s.run(`endpoints filter try acme erp --event-type paid -d {"user.id":7} --filter `+filter, exit.OK, "passes", warning)
	if stdout := s.run("endpoints filter set acme erp --filter "+filter, exit.OK, warning); stdout != filter+"\n" {
		t.Errorf("the output is %q, want only the filter", stdout)
	}
	s.run("endpoints filter show acme erp --json", exit.OK, `"warnings"`)
}

func TestOrderShowsItsFirstMessageAndSkipsOnlyThat(t *testing.T) {
	s := openShop(t)
	s.run("endpoints order skip acme erp --yes", exit.Conflict, "nothing to skip")
	s.run("endpoints order set acme erp --on-failure skip", exit.OK, "order  enabled", "on failure    skip")
	var ids []string
	for range 3 {
		ids = append(ids, s.id("messages send acme order.paid -d {}"))
	}
	s.run("endpoints order show "+s.endpoint, exit.OK, "first         "+ids[0], "waiting       2 messages")
	s.run("messages get acme "+ids[1], exit.OK, "order: the endpoint is ordered", "harepost endpoints order show acme erp")

	s.run("endpoints order skip acme erp", exit.Usage, "--yes")
	skip := "endpoints order skip acme erp --yes --message " + ids[0]
	s.run(skip, exit.OK, ids[0]+" is skipped")
	s.run(skip, exit.Conflict, "is not the first")
	s.run("endpoints order skip acme erp --yes", exit.OK, ids[1]+" is skipped")
	if out := s.run("endpoints order remove acme erp", exit.OK, "order  none", ids[2]); strings.Contains(out, "on failure") {
		t.Errorf("the removed order has a policy:\n%s", out)
	}
}
