package svixtest

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestCase08ExpungedResponseLeavesRestOfAttempt(t *testing.T) {
	_, org := serve(t, retries("10ms"))
	app, ep, _ := subscribe(org, 502, 200)
	msg := app.send("a")
	before := msg.awaitAttempts(2).items()
	attempt := msg.child("/attempt", before[0].text("id"))
	attempt.read("").has(`{"response":"OK"}`).hasFields(before[0].object)
	attempt.delete("/content").is(204)
	before[0].object["response"] = "EXPUNGED"
	attempt.read("").hasFields(before[0].object)
	for i, after := range ep.awaitAttempts(2).items() {
		after.hasFields(before[i].object)
	}
	foreign := app.deliver("a").child("/attempt", attempt.id)
	foreign.get("").notFound()
	foreign.delete("/content").notFound()
}

func TestCase09AttemptedMessagesFilterByChannelAndType(t *testing.T) {
	_, org := serve(t)
	app, ep, r := subscribe(org, 200)
	a := app.deliver("a")
	app.newEndpoint(r.url, `"uid":"late"`)
	b, c := app.deliver("b", `"channels":["eu","us"]`), app.deliver("c", `"channels":["us"]`)
	ep.checkPaging("/msg?", []string{c.id, b.id, a.id}, 2)
	app.read("/endpoint/late/msg").lists(c.id, b.id)
	ep.read("/msg?channel=eu").only().has(`{"id":%q,"payload":%s,"status":0,"statusText":"success","nextAttempt":null}`, b.id, payload)
	ep.read("/msg?event_types=a,c").lists(c.id, a.id)
	ep.read("/msg?event_types=a,c&channel=us&with_content=false").only().has(`{"id":%q,"payload":{}}`, c.id)
	ep.read("/msg?channel=asia").lists()
	app.get("/endpoint/unknown/msg").notFound()
}

// progressSetup returns an endpoint with one message in each state.
func progressSetup(t *testing.T) (ep, delivered, failed, retrying resource) {
	s, org := serve(t, retries("1h"))
	app, ep, _ := subscribe(org, 200, 500)
	delivered, failed = app.deliver("a"), app.send("a")
	failed.awaitAttempts(1)
	s.advance(2 * time.Hour)
	retrying = app.send("a")
	ep.awaitAttempts(4)
	return ep, delivered, failed, retrying
}

func TestCase10FailedFilterSelectsFinalFailures(t *testing.T) {
	ep, delivered, failed, retrying := progressSetup(t)
	ep.read("/msg?status=2").only().has(`{"id":%q,"status":2,"statusText":"fail","nextAttempt":null}`, failed.id)

	// A failed resend is final, but does not undo a success.
	delivered.resend(ep)
	retrying.resend(ep)
	ep.awaitAttempts(6)
	ep.read("/msg?status=2").lists(retrying.id, failed.id)
	ep.read("/msg?status=0").lists(delivered.id)
	ep.read("/msg?status=3").lists()
}

func TestCase11SendingFilterSelectsPlannedRetries(t *testing.T) {
	ep, _, _, retrying := progressSetup(t)
	ep.read("/msg?status=3").only().has(`{"id":%q,"status":3,"statusText":"sending"}`, retrying.id).time("nextAttempt")
	ep.read("/msg?status=1").lists()
	ep.get("/msg?status=4").is(400)
}

func TestCase12SuccessAfterFailureIsNotSending(t *testing.T) {
	_, org := serve(t, retries("10ms,1h"))
	app, ep, _ := subscribe(org, 500, 200)
	app.send("a").awaitAttempts(2)
	ep.read("/msg?status=3").lists()
	ep.read("/msg?status=2").lists()
	ep.read("/msg?status=0").only().has(`{"status":0,"nextAttempt":null}`)
}

func TestCase13DestinationsAscendAndIncludeDeletedEndpoints(t *testing.T) {
	_, org := serve(t)
	app, first, r := subscribe(org, 200)
	app.newEndpoint(r.url, `"channels":["other"]`)
	ids := []string{first.id}
	for range 4 {
		ids = append(ids, app.newEndpoint(r.url).id)
	}
	msg := app.deliver("a")
	app.newEndpoint(r.url)
	first.delete("").is(204)
	msg.checkPaging("/endpoint?", ids, 2, 5)
	for _, destination := range msg.read("/endpoint").items() {
		destination.has(`{"url":%q,"status":0,"statusText":"success","nextAttempt":null}`, r.url)
	}
}

func TestCase14AttemptsAcceptAllSpellingsOfEventTypes(t *testing.T) {
	_, org := serve(t)
	app, ep, _ := subscribe(org, 200)
	app.deliver("a")
	b := app.deliver("b", `"channels":["eu"]`)
	app.deliver("c")
	all := ep.awaitAttempts(3).keys()
	for _, query := range []string{
		"?event_types=a,c", "?event_types=a%2Cc", "?event_types=a&event_types=c", "?event_types[]=a&event_types[]=c",
		"?event_types[0]=a&event_types[1]=c", "?event_types%5B0%5D=a&event_types%5B1%5D=c",
	} {
		ep.attempts().read(query).lists(all[0], all[2])
		b.attempts().read(query).lists()
	}
	for _, list := range []resource{ep.attempts(), b.attempts()} {
		list.read("?channel=eu").lists(all[1])
		list.read("?channel=us").lists()
	}
}

func TestCase15EveryFailureIsRetriedAndRecorded(t *testing.T) {
	_, org := serve(t, retries("10ms,10ms"))
	for _, c := range []struct{ response, attempts, status int }{
		{200, 1, 0}, {299, 1, 0}, {403, 3, 2}, {410, 3, 2}, {500, 3, 2}, {disconnect, 3, 2},
	} {
		app, ep, _ := subscribe(org, c.response)
		msg, code := app.deliver("a"), max(c.response, 0)
		for _, attempt := range msg.awaitAttempts(c.attempts).items() {
			attempt.has(`{"status":%d,"responseStatusCode":%d,"triggerType":0}`, c.status, code)
			attempt.require(code != 0 || attempt.text("response") != "", "the error's text is missing")
		}
		for _, list := range []resource{ep.attempts(), msg.attempts()} {
			list.read(fmt.Sprint("?status=", c.status)).count(c.attempts)
			list.read(fmt.Sprint("?status=", 2-c.status)).lists()
			list.read(fmt.Sprint("?status_code_class=", code/100*100)).count(c.attempts)
			list.read("?status_code_class=300").lists()
		}
	}
}

func TestCase16EmptyScheduleMeansOneAttempt(t *testing.T) {
	_, org := serve(t, retries("none"))
	app, _, r := subscribe(org, 500)
	msg := app.deliver("a")
	r.got(msg)
	msg.awaitAttempts(1)
	msg.read("/endpoint").only().has(`{"status":2,"nextAttempt":null}`)
}

func TestCase17IteratorsStayBetweenAfterAndBefore(t *testing.T) {
	s, org := serve(t)
	app, ep, _ := subscribe(org, 200)
	for range 9 {
		app.deliver("a")
		s.advance(time.Second)
	}
	for _, list := range []resource{ep.attempts(), app.child("", "msg"), ep.child("", "msg")} {
		all := list.read("").count(9)
		keys := all.keys()
		before, after := "before="+all.items()[1].text("timestamp"), "after="+all.items()[6].text("timestamp")
		list.checkPaging("?"+before+"&"+after+"&", keys[2:7], 2, 50)
		list.checkPaging("?"+before+"&", keys[2:], 3)

		// With after alone, the oldest page comes first.
		oldest := list.read("?limit=4&" + after).lists(keys[3:7]...).has(`{"done":false}`)
		list.read("?limit=4&" + after + "&iterator=" + oldest.text("prevIterator")).lists(keys[:3]...).has(`{"done":true}`)
	}
}

func TestCase18AttemptsPageByEndpoint(t *testing.T) {
	_, org := serve(t)
	app, first, r := subscribe(org, 200)
	endpoints := []resource{first, app.newEndpoint(r.url)}
	var messages []string
	for range 6 {
		messages = append(messages, app.deliver("a").id)
	}
	for _, ep := range endpoints {
		all := ep.awaitAttempts(6)
		for i, attempt := range all.items() {
			attempt.has(`{"endpointId":%q,"msgId":%q}`, ep.id, messages[5-i])
		}
		ep.attempts().checkPaging("?", all.keys(), 1, 4, 6)
	}
}

func TestCase19AttemptsPageByMessage(t *testing.T) {
	_, org := serve(t, retries("10ms"))
	app, _, r := subscribe(org, 500)
	app.newEndpoint(r.url)
	ep := app.newEndpoint(r.url, `"uid":"erp"`)
	for _, msg := range []resource{app.send("a"), app.send("a")} {
		all := msg.awaitAttempts(6)
		var ofEndpoint []string
		for _, attempt := range all.items() {
			if attempt.has(`{"msgId":%q}`, msg.id).text("endpointId") == ep.id {
				ofEndpoint = append(ofEndpoint, attempt.text("id"))
			}
		}
		equal(t, "ids descend", slices.IsSorted(reversed(all.keys())), true)
		msg.attempts().checkPaging("?", all.keys(), 1, 4, 6)
		msg.attempts().read("?endpoint_id=erp").count(2).lists(ofEndpoint...)
		msg.attempts().checkPaging("?endpoint_id="+ep.id+"&", ofEndpoint, 1)
	}
}

func TestCase20AttemptPagesHaveNoGapOrRepetition(t *testing.T) {
	_, org := serve(t)
	app, ep, _ := subscribe(org, 200)
	sent, listed := map[string]bool{}, map[string]bool{}
	for range 28 {
		sent[app.send("a").id] = true
	}
	all := ep.awaitAttempts(28)
	for _, attempt := range all.items() {
		listed[attempt.text("msgId")] = true
	}
	equal(t, "messages with an attempt", listed, sent)
	ep.attempts().checkPaging("?", all.keys(), 10)
}

func TestResendIgnoresFiltersAndEndsRetries(t *testing.T) {
	_, org := serve(t, retries("1h"))
	app, ep, r := subscribe(org, 500)
	msg := app.send("a")
	msg.awaitAttempts(1)
	ep.patch("", `{"channels":["other"]}`).is(200)
	msg.resend(ep)
	org.settle()
	r.got(msg, msg)
	equal(t, "body", r.await(2).signedBy(ep.secret()).body, payload)
	msg.awaitAttempts(2).items()[0].has(`{"status":2,"triggerType":1}`)
	msg.read("/endpoint").only().has(`{"nextAttempt":null}`)
}

func TestAttemptKeepsStartOfResponseAsTextOrBase64(t *testing.T) {
	_, org := serve(t)
	long := strings.Repeat("x", 20_000)
	for body, want := range map[string]string{long + "dropped": long, "\xff\xfe\x00": "//4A", "": ""} {
		app := org.newApp()
		app.newEndpoint(listen(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) }))
		msg := app.send("a")
		msg.awaitAttempts(1).only().has(`{"status":0,"response":%q}`, want)
		msg.attempts().read("?with_content=false").only().has(`{"response":"{}"}`)
	}
}

func TestDeprecatedAttemptRoutesMatchCurrentOnes(t *testing.T) {
	_, org := serve(t)
	app, ep, r := subscribe(org, 200)
	app.newEndpoint(r.url)
	app.deliver("a")
	msg := app.deliver("a")
	msg.checkPaging("/attempt?", msg.awaitAttempts(2).keys(), 1)
	msg.read("/endpoint/"+ep.id+"/attempt").only().has(`{"msgId":%q,"endpointId":%q}`, msg.id, ep.id)
}
