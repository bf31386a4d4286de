package svixtest

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestCase08ExpungedResponseLeavesRestOfAttempt(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10ms"))
	app, ep, _ := svixuser.Subscribe(org, 502, 200)
	msg := app.Send("a")
	before := msg.AwaitAttempts(2).Items()
	attempt := msg.Child("/attempt", before[0].Text("id"))
	attempt.Read("").Has(`{"response":"OK"}`).HasFields(before[0].Object)
	attempt.Delete("/content").Is(204)
	before[0].Object["response"] = "EXPUNGED"
	attempt.Read("").HasFields(before[0].Object)
	for i, after := range ep.AwaitAttempts(2).Items() {
		after.HasFields(before[i].Object)
	}
	foreign := app.Deliver("a").Child("/attempt", attempt.ID)
	foreign.Get("").NotFound()
	foreign.Delete("/content").NotFound()
}

func TestCase09AttemptedMessagesFilterByChannelAndType(t *testing.T) {
	_, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	a := app.Deliver("a")
	app.NewEndpoint(r.URL, `"uid":"late"`)
	b, c := app.Deliver("b", `"channels":["eu","us"]`), app.Deliver("c", `"channels":["us"]`)
	ep.CheckPaging("/msg?", []string{c.ID, b.ID, a.ID}, 2)
	app.Read("/endpoint/late/msg").Lists(c.ID, b.ID)
	ep.Read("/msg?channel=eu").Only().Has(`{"id":%q,"payload":%s,"status":0,"statusText":"success","nextAttempt":null}`, b.ID, svixuser.Payload)
	ep.Read("/msg?event_types=a,c").Lists(c.ID, a.ID)
	ep.Read("/msg?event_types=a,c&channel=us&with_content=false").Only().Has(`{"id":%q,"payload":{}}`, c.ID)
	ep.Read("/msg?channel=asia").Lists()
	app.Get("/endpoint/unknown/msg").NotFound()
}

// progressSetup returns an endpoint with one message in each state.
func progressSetup(t *testing.T) (ep, delivered, failed, retrying svixuser.Resource) {
	s, org := serve(t, svixuser.Retries("1h"))
	app, ep, _ := svixuser.Subscribe(org, 200, 500)
	delivered, failed = app.Deliver("a"), app.Send("a")
	failed.AwaitAttempts(1)
	s.advance(2 * time.Hour)
	retrying = app.Send("a")
	ep.AwaitAttempts(4)
	return ep, delivered, failed, retrying
}

func TestCase10FailedFilterSelectsFinalFailures(t *testing.T) {
	ep, delivered, failed, retrying := progressSetup(t)
	ep.Read("/msg?status=2").Only().Has(`{"id":%q,"status":2,"statusText":"fail","nextAttempt":null}`, failed.ID)

	// A failed resend undoes neither a success nor a planned retry.
	delivered.Resend(ep)
	retrying.Resend(ep)
	ep.AwaitAttempts(6)
	ep.Read("/msg?status=2").Lists(failed.ID)
	ep.Read("/msg?status=0").Lists(delivered.ID)
	ep.Read("/msg?status=3").Lists(retrying.ID)
}

func TestCase11SendingFilterSelectsPlannedRetries(t *testing.T) {
	ep, _, _, retrying := progressSetup(t)
	ep.Read("/msg?status=3").Only().Has(`{"id":%q,"status":3,"statusText":"sending"}`, retrying.ID).Time("nextAttempt")
	ep.Read("/msg?status=1").Lists()
	ep.Get("/msg?status=5").Is(400)
}

func TestCase12SuccessAfterFailureIsNotSending(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10ms,1h"))
	app, ep, _ := svixuser.Subscribe(org, 500, 200)
	app.Send("a").AwaitAttempts(2)
	ep.Read("/msg?status=3").Lists()
	ep.Read("/msg?status=2").Lists()
	ep.Read("/msg?status=0").Only().Has(`{"status":0,"nextAttempt":null}`)
}

func TestCase13DestinationsAscendAndIncludeDeletedEndpoints(t *testing.T) {
	_, org := serve(t)
	app, first, r := svixuser.Subscribe(org, 200)
	app.NewEndpoint(r.URL, `"channels":["other"]`)
	ids := []string{first.ID}
	for range 4 {
		ids = append(ids, app.NewEndpoint(r.URL).ID)
	}
	msg := app.Deliver("a")
	app.NewEndpoint(r.URL)
	first.Delete("").Is(204)
	msg.CheckPaging("/endpoint?", ids, 2, 5)
	for _, destination := range msg.Read("/endpoint").Items() {
		destination.Has(`{"url":%q,"status":0,"statusText":"success","nextAttempt":null}`, r.URL)
	}
}

func TestCase14AttemptsAcceptAllSpellingsOfEventTypes(t *testing.T) {
	_, org := serve(t)
	app, ep, _ := svixuser.Subscribe(org, 200)
	app.Deliver("a")
	b := app.Deliver("b", `"channels":["eu"]`)
	app.Deliver("c")
	all := ep.AwaitAttempts(3).Keys()
	for _, query := range []string{
		"?event_types=a,c", "?event_types=a%2Cc", "?event_types=a&event_types=c", "?event_types[]=a&event_types[]=c",
		"?event_types[0]=a&event_types[1]=c", "?event_types%5B0%5D=a&event_types%5B1%5D=c",
	} {
		ep.Attempts().Read(query).Lists(all[0], all[2])
		b.Attempts().Read(query).Lists()
	}
	for _, list := range []svixuser.Resource{ep.Attempts(), b.Attempts()} {
		list.Read("?channel=eu").Lists(all[1])
		list.Read("?channel=us").Lists()
	}
}

func TestCase15EveryFailureIsRetriedAndRecorded(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10ms,10ms"))
	for _, c := range []struct{ response, attempts, status int }{
		{200, 1, 0}, {299, 1, 0}, {403, 3, 2}, {410, 3, 2}, {500, 3, 2}, {svixuser.Disconnect, 3, 2},
	} {
		app, ep, _ := svixuser.Subscribe(org, c.response)
		msg, code := app.Deliver("a"), max(c.response, 0)
		for _, attempt := range msg.AwaitAttempts(c.attempts).Items() {
			attempt.Has(`{"status":%d,"responseStatusCode":%d,"triggerType":0}`, c.status, code)
			attempt.Require(code != 0 || attempt.Text("response") != "", "the error's text is missing")
		}
		for _, list := range []svixuser.Resource{ep.Attempts(), msg.Attempts()} {
			list.Read(fmt.Sprint("?status=", c.status)).Count(c.attempts)
			list.Read(fmt.Sprint("?status=", 2-c.status)).Lists()
			list.Read(fmt.Sprint("?status_code_class=", code/100*100)).Count(c.attempts)
			list.Read("?status_code_class=300").Lists()
		}
	}
}

func TestCase16EmptyScheduleMeansOneAttempt(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"))
	app, _, r := svixuser.Subscribe(org, 500)
	msg := app.Deliver("a")
	r.Got(msg)
	msg.AwaitAttempts(1)
	msg.Read("/endpoint").Only().Has(`{"status":2,"nextAttempt":null}`)
}

func TestCase17IteratorsStayBetweenAfterAndBefore(t *testing.T) {
	s, org := serve(t)
	app, ep, _ := svixuser.Subscribe(org, 200)
	for range 9 {
		app.Deliver("a")
		s.advance(time.Second)
	}
	for _, list := range []svixuser.Resource{ep.Attempts(), app.Child("", "msg"), ep.Child("", "msg")} {
		all := list.Read("").Count(9)
		keys := all.Keys()
		before, after := "before="+all.Items()[1].Text("timestamp"), "after="+all.Items()[6].Text("timestamp")
		list.CheckPaging("?"+before+"&"+after+"&", keys[2:7], 2, 50)
		list.CheckPaging("?"+before+"&", keys[2:], 3)

		// With after alone, the oldest page comes first.
		oldest := list.Read("?limit=4&" + after).Lists(keys[3:7]...).Has(`{"done":false}`)
		list.Read("?limit=4&" + after + "&iterator=" + oldest.Text("prevIterator")).Lists(keys[:3]...).Has(`{"done":true}`)
	}
}

func TestCase18AttemptsPageByEndpoint(t *testing.T) {
	_, org := serve(t)
	app, first, r := svixuser.Subscribe(org, 200)
	endpoints := []svixuser.Resource{first, app.NewEndpoint(r.URL)}
	var messages []string
	for range 6 {
		messages = append(messages, app.Deliver("a").ID)
	}
	for _, ep := range endpoints {
		all := ep.AwaitAttempts(6)
		for i, attempt := range all.Items() {
			attempt.Has(`{"endpointId":%q,"msgId":%q}`, ep.ID, messages[5-i])
		}
		ep.Attempts().CheckPaging("?", all.Keys(), 1, 4, 6)
	}
}

func TestCase19AttemptsPageByMessage(t *testing.T) {
	_, org := serve(t, svixuser.Retries("10ms"))
	app, _, r := svixuser.Subscribe(org, 500)
	app.NewEndpoint(r.URL)
	ep := app.NewEndpoint(r.URL, `"uid":"erp"`)
	for _, msg := range []svixuser.Resource{app.Send("a"), app.Send("a")} {
		all := msg.AwaitAttempts(6)
		var ofEndpoint []string
		for _, attempt := range all.Items() {
			if attempt.Has(`{"msgId":%q}`, msg.ID).Text("endpointId") == ep.ID {
				ofEndpoint = append(ofEndpoint, attempt.Text("id"))
			}
		}
		must.Equal(t, "ids descend", slices.IsSorted(svixuser.Reversed(all.Keys())), true)
		msg.Attempts().CheckPaging("?", all.Keys(), 1, 4, 6)
		msg.Attempts().Read("?endpoint_id=erp").Count(2).Lists(ofEndpoint...)
		msg.Attempts().CheckPaging("?endpoint_id="+ep.ID+"&", ofEndpoint, 1)
	}
}

func TestCase20AttemptPagesHaveNoGapOrRepetition(t *testing.T) {
	_, org := serve(t)
	app, ep, _ := svixuser.Subscribe(org, 200)
	sent, listed := map[string]bool{}, map[string]bool{}
	for range 28 {
		sent[app.Send("a").ID] = true
	}
	all := ep.AwaitAttempts(28)
	for _, attempt := range all.Items() {
		listed[attempt.Text("msgId")] = true
	}
	must.Equal(t, "messages with an attempt", listed, sent)
	ep.Attempts().CheckPaging("?", all.Keys(), 10)
}

func TestResendIgnoresFiltersAndEndsRetries(t *testing.T) {
	_, org := serve(t, svixuser.Retries("1h"))
	app, ep, r := svixuser.Subscribe(org, 500, 200)
	msg := app.Send("a")
	msg.AwaitAttempts(1)
	ep.Patch("", `{"channels":["other"]}`).Is(200)
	msg.Resend(ep)
	org.Settle()
	r.Got(msg, msg)
	must.Equal(t, "body", r.Await(2).SignedBy(ep.Secret()).Body, svixuser.Payload)
	msg.AwaitAttempts(3).Items()[0].Has(`{"status":0,"triggerType":1}`) // the second is its cancellation
	msg.Read("/endpoint").Only().Has(`{"nextAttempt":null}`)
}

func TestAttemptKeepsStartOfResponseAsTextOrBase64(t *testing.T) {
	_, org := serve(t)
	long := strings.Repeat("x", 20_000)
	for body, want := range map[string]string{long + "dropped": long, "\xff\xfe\x00": "//4A", "": ""} {
		app := org.NewApp()
		app.NewEndpoint(svixuser.Listen(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) }))
		msg := app.Send("a")
		msg.AwaitAttempts(1).Only().Has(`{"status":0,"response":%q}`, want)
		msg.Attempts().Read("?with_content=false").Only().Has(`{"response":"{}"}`)
	}
}

func TestDeprecatedAttemptRoutesMatchCurrentOnes(t *testing.T) {
	_, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	app.NewEndpoint(r.URL)
	app.Deliver("a")
	msg := app.Deliver("a")
	msg.CheckPaging("/attempt?", msg.AwaitAttempts(2).Keys(), 1)
	msg.Read("/endpoint/"+ep.ID+"/attempt").Only().Has(`{"msgId":%q,"endpointId":%q}`, msg.ID, ep.ID)
}
