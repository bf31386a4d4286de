package svixtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// A poller calls the routes of one polling endpoint.
type poller struct {
	app svixuser.Resource // with the caller's token
	id  string
}

func newPoller(app svixuser.Resource, members ...string) poller {
	app.T.Helper()
	p := poller{app: app}
	p.id = p.do("POST", "/endpoint", "{"+strings.Join(append(members, `"polling":true`), ",")+"}").Is(201).Text("id")
	return p
}

// do makes a request below the application. In its path, @ stands for the endpoint. A page of a poll
// does not follow the conventions that Resource.Do checks for lists.
func (p poller) do(method, path, body string) svixuser.Response {
	p.app.T.Helper()
	res, err := p.app.Try(method, strings.ReplaceAll(path, "@", p.id), body)
	must.NoError(p.app.T, err)
	return res
}

func (p poller) get(path string) svixuser.Response {
	p.app.T.Helper()
	return p.do("GET", path, "").Is(200)
}

const (
	consumersPath = "/polling-endpoint/@/consumer"
	noLease       = "?lease_duration_ms=0"
	fromLatest    = "?starting_position=latest"
)

// poll takes a consumer's name with an optional query.
func (p poller) poll(consumer string) svixuser.Response {
	p.app.T.Helper()
	return p.get(consumersPath + "/" + consumer)
}

func offsetOf(item svixuser.Response) uint64 { return uint64(item.Object["offset"].(float64)) }

func (p poller) commit(consumer string, item svixuser.Response) svixuser.Response {
	p.app.T.Helper()
	return p.do("POST", consumersPath+"/"+consumer+"/commit", fmt.Sprintf(`{"offset":%d}`, offsetOf(item)))
}

// drain requires a consumer's next page to have the messages, and confirms it.
func (p poller) drain(consumer string, ids ...string) svixuser.Response {
	p.app.T.Helper()
	page := p.poll(consumer).Lists(ids...)
	p.commit(consumer, page.Items()[len(ids)-1]).Is(204)
	return page
}

func (p poller) seek(consumer, to string) svixuser.Response {
	p.app.T.Helper()
	return p.do("POST", "/poller/@/consumer/"+consumer+"/seek", fmt.Sprintf(`{"after":%q}`, to))
}

// token gets the endpoint's token, or with a body rotates it, and returns a poller that uses it.
func (p poller) token(rotation string) poller {
	p.app.T.Helper()
	method, path := "GET", "/auth/app/"+p.app.ID+"/poller/@/token"
	if rotation != "" {
		method, path = "POST", path+"/rotate"
	}
	p.app = p.app.As(poller{p.app.Org(), p.id}.do(method, path, rotation).Is(200).Text("token"))
	return p
}

// send creates n messages and returns their ids.
func (p poller) send(n int) (ids []string) {
	p.app.T.Helper()
	for range n {
		ids = append(ids, p.app.Send("a").ID)
	}
	return ids
}

func TestPollingEndpointGetsWhatItSelectsFromItsCreation(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("a", "b")
	app := org.NewApp()
	app.Send("a")
	all, byType, byChannel, byFilter := newPoller(app), newPoller(app, `"eventTypes":["b"]`), newPoller(app, `"channels":["eu"]`), newPoller(app)
	byFilter.do("PUT", "/endpoint/@/filter", `{"filter":{"data":{"n":1}}}`).Is(204)
	b, eu, one := app.Send("b", `"eventId":"e1"`).ID, app.Send("a", `"channels":["eu"]`).ID, sendPayload(app, `{"n":1}`).ID
	all.poll("c").Lists(b, eu, one).Has(`{"done":true}`).Items()[0].Has(`{"eventType":"b","eventId":"e1","payload":%s}`, svixuser.Payload)
	byType.poll("c").Lists(b)
	byChannel.poll("c").Lists(eu)
	byFilter.poll("c").Lists(one)
	all.get("/poller/@?event_type=b").Lists(b)
	all.get("/poller/@?channel=eu").Lists(eu)
	must.Equal(t, "deliveries", org.Metric("harepost_deliveries_pending"), 0)
}

func TestConsumersHaveTheirOwnDurablePositions(t *testing.T) {
	s, org := serve(t, svixuser.EncryptionFlag(t))
	p := newPoller(org.NewApp())
	const secret = "a text that only the payload has"
	first := sendPayload(p.app, `{"card":"`+secret+`"}`).ID
	p.drain("early", first).Only().Has(`{"payload":{"card":%q}}`, secret)
	p.poll("late" + fromLatest).Lists()
	second := p.send(1)[0]
	p.poll("leased").Lists(first, second)
	own := p.token("")
	s.stopAndCheck()
	must.Equal(t, "the payload is readable on disk", svixuser.OnDisk(t, s.dir, secret), false)
	s.start()
	third := p.send(1)[0]
	own.poll("early").Lists(second, third)
	own.poll("late"+fromLatest).Lists(second, third)
	own.poll("leased").Lists(first, second, third)
}

// A page that is not confirmed returns when its lease ends.
func TestLeaseHoldsUntilItsLastOffsetOrItsEnd(t *testing.T) {
	s, org := serve(t)
	p := newPoller(org.NewApp())
	ids := p.send(4)
	items := p.poll("c?limit=3").Lists(ids[:3]...).Has(`{"done":false}`).Items()
	p.commit("c", items[0]).Is(204)
	p.poll("c").Lists().Has(`{"leased":true}`)
	s.advance(5 * time.Minute)
	p.poll("c?limit=2").Lists(ids[1:3]...)
	p.commit("c", items[2]).Is(204)
	p.commit("c", items[0]).Is(204) // a late commit moves nothing back
	p.do("POST", consumersPath+"/c/commit", fmt.Sprintf(`{"offset":%d}`, offsetOf(items[2])+1)).Invalid("body", "offset")
	p.poll("c" + noLease).Lists(ids[3])
	p.poll("c?lease_duration_ms=300").Lists(ids[3])
	p.poll("c?wait_ms=30000").Lists(ids[3]) // it waits for the end of the lease
}

func TestIteratorConfirmsAndSeekMoves(t *testing.T) {
	s, org := serve(t)
	p := poller{app: org.NewApp()}
	p.id = p.do("POST", "/destination", `{"type":"pollingEndpoint"}`).Is(201).Text("id")
	ids := p.send(2)
	between := s.mark()
	ids = append(ids, p.send(1)...)

	next := p.get("/poller/@?limit=2").Lists(ids[:2]...).Has(`{"done":false}`).Text("iterator")
	end := p.get("/poller/@?iterator=" + next).Lists(ids[2]).Has(`{"done":true}`).Text("iterator")
	p.get("/poller/@?iterator="+end).Lists().Has(`{"iterator":%q}`, end)
	p.get("/poller/@?after=" + between).Lists(ids[2])
	p.get(consumersPath).Count(0).Has(`{"stored":3}`)

	const old = "/poller/@/consumer/c"
	p.get(old + "?limit=2").Lists(ids[:2]...)
	p.get(old).Lists(ids...)
	p.get(old + "?iterator=" + next).Lists(ids[2])
	p.get(old).Lists(ids[2])
	p.poll("c").Lists(ids[2]) // both generations share the position
	p.get(old + "?iterator=" + p.seek("c", s.timeIn(-time.Hour)).Is(200).Text("iterator")).Lists(ids...)
	p.seek("c", s.mark()).Is(200)
	p.get(old).Lists()
	p.seek("new", between).Is(200)
	p.get("/poller/@/consumer/new").Lists(ids[2])
}

func TestRunningConsumerDoesNotUndoASeek(t *testing.T) {
	s, org := serve(t)
	p := newPoller(org.NewApp())
	ids, begin := p.send(3), s.timeIn(-time.Hour)
	last := p.drain("c", ids...).Items()[2]
	p.seek("c", begin).Is(200)
	p.commit("c", last).Is(204)
	p.drain("c", ids...)
	p.poll("c").Lists()

	p.seek("c", begin).Is(200)
	withOldIterator := fmt.Sprint("/poller/@/consumer/c?iterator=", offsetOf(last))
	p.get(withOldIterator).Lists(ids...)
	p.get(withOldIterator).Lists() // now it confirms that page
}

func TestLargeMessageComesInAPageOfItsOwn(t *testing.T) {
	_, in := serveInbox(t, "none", "--max-data-bytes=1GiB")
	p := newPoller(in.Resource)
	var ids []string
	for _, size := range []int{10, 3 << 20, 10} {
		ids = append(ids, in.Message(in.Public.Do("POST", "", strings.Repeat("x", size))).ID)
	}
	for _, id := range ids {
		p.drain("c", id)
	}
}

func TestPagesAndConsumersAreBounded(t *testing.T) {
	_, org := serve(t)
	p := newPoller(org.NewApp())
	for _, query := range []string{"limit=0", "limit=1001", "wait_ms=30001", "wait_ms=-1", "lease_duration_ms=3600001"} {
		name, _, _ := strings.Cut(query, "=")
		p.do("GET", consumersPath+"/c?"+query, "").Invalid("query", name)
	}
	p.do("GET", consumersPath+"/c?starting_position=newest", "").Is(400).Mentions("earliest or latest")
	p.do("GET", "/poller/@?iterator=9007199254740992", "").Invalid("query", "iterator")
	p.do("GET", consumersPath+"/"+strings.Repeat("c", 257), "").Invalid("path", "consumer")

	for range 3 {
		sendPayload(p.app, `{"text":"`+strings.Repeat("x", 600_000)+`"}`)
	}
	p.get("/poller/@").Count(2).Has(`{"done":false}`)

	for i := range 100 {
		p.poll(fmt.Sprint(i, fromLatest))
	}
	p.do("GET", consumersPath+"/more", "").Fails(400, "limit_reached")
	p.do("DELETE", consumersPath+"/7", "").Is(204)
	p.poll("more?limit=1").Count(1)
}

func TestPageSizeCountsReceivedHeaders(t *testing.T) {
	s, _ := serve(t)
	in := s.newAccount().NewInbox("none")
	p := newPoller(in.Resource)
	for range 22 {
		in.Public.Do("POST", "", "{}", "X-Long", strings.Repeat("x", 50_000)).Is(200)
	}
	p.get("/poller/@").Count(21).Has(`{"done":false}`) // the last of them crosses 1 MiB
}

func TestImportedEndpointReadsNothingOfAnotherApplication(t *testing.T) {
	_, org := serve(t)
	deleted := newPoller(org.NewApp())
	deleted.send(1)
	deleted.do("DELETE", "/endpoint/@", "").Is(204)
	p := poller{org.NewApp(), deleted.id}
	poller{p.app.Org(), p.id}.do("PUT", "/import/app/"+p.app.ID+"/endpoint/@", `{"polling":true}`).Is(201)
	own := p.send(1)
	p.get("/poller/@").Lists(own...)
	p.drain("c", own...)
}

func TestPollTokenReachesOnlyItsEndpoint(t *testing.T) {
	s, org := serve(t)
	p := newPoller(org.NewApp())
	sibling, stranger, id := newPoller(p.app), newPoller(org.NewApp()), p.send(1)[0]
	own := p.token("")
	own.drain("c", id)
	own.get(consumersPath).Lists("c")
	for _, other := range []poller{sibling, stranger, {p.app, "missing"}} {
		other.app = other.app.As(own.app.Token)
		other.do("GET", "/poller/@", "").NotFound()
		other.seek("c", s.mark()).NotFound()
	}
	for _, path := range []string{"", "/msg", "/msg/" + id, "/msg/" + id + "/consumer", "/endpoint", "/endpoint/@", "/endpoint/@/secret", "/destination/@"} {
		own.do("GET", path, "").Is(403)
	}
	own.do("POST", "/msg", `{"eventType":"a","payload":{}}`).Is(403)
	own.do("DELETE", "/endpoint/@", "").Is(403)
	poller{own.app.Org(), p.id}.do("POST", "/auth/app/"+p.app.ID+"/poller/@/token/rotate", "{}").Is(403)
	poller{own.app.Root(), p.id}.do("GET", "/v1/fan-out/app/"+p.app.ID+"/poller/@", "").Is(401)

	p.do("PUT", "/endpoint/@", `{"polling":true,"description":"replaced"}`).Is(200)
	rotated := p.token(`{"expiry":3600}`)
	for _, want := range [][2]int{{200, 200}, {401, 200}, {401, 401}} {
		own.do("GET", "/poller/@", "").Is(want[0])
		rotated.do("GET", "/poller/@", "").Is(want[1])
		s.advance(31 * time.Minute)
	}
}

// A poll token pays for what it stores.
func TestSeeksUseTheCustomersBudget(t *testing.T) {
	s, org := serve(t, "--portal-budget-bytes=1048576")
	p := newPoller(org.NewApp())
	own, portal, id := p.token(""), poller{app: p.app.As(p.app.CustomerToken())}, p.send(1)[0]
	own.seek("c", s.timeIn(-time.Hour)).Is(200)
	for _, size := range []int{50_000, 5000} { // it leaves enough for about 40 seeks at most
		for status := 201; status == 201; {
			status = portal.do("POST", "/endpoint", `{"polling":true,"description":"`+strings.Repeat("x", size)+`"}`).Status
		}
	}
	for seeks := 0; own.seek("c", s.timeIn(-time.Hour)).Status != 429; seeks++ {
		must.Equal(t, "the budget limits the audit entries of seeks", seeks < 100, true)
	}
	own.drain("c", id)
}

func TestSuspendedAccountGetsNoPage(t *testing.T) {
	s, _ := serve(t)
	admin := s.api("").Admin()
	account := admin.Post("/v1/accounts", `{"name":"a"}`).Is(201)
	p := newPoller(s.api(account.Text("api_key")).NewApp())
	own, id := p.token(""), p.send(1)[0]
	admin.Patch("/v1/accounts/"+account.Text("account_id"), `{"suspended":true}`).Is(200)
	own.do("GET", consumersPath+"/c", "").Is(403)
	admin.Patch("/v1/accounts/"+account.Text("account_id"), `{"suspended":false}`).Is(200)
	own.poll("c").Lists(id)
}

func TestMessageIsPendingUntilAllConsumersHaveConfirmed(t *testing.T) {
	_, org := serve(t)
	p := newPoller(org.NewApp())
	p.poll("slow" + fromLatest)
	msg := p.app.Send("a")
	p.drain("fast", msg.ID)
	wantStatus(p.app, msg, "pending", `{"pending":1}`)
	p.get("/msg/"+msg.ID+"/consumer").Only().Has(`{"endpointId":%q,"consumers":[{"name":"fast","confirmed":true},{"name":"slow","confirmed":false}]}`, p.id)
	p.get("/endpoint/@/health").Has(`{"state":"healthy","waiting":1}`)
	p.drain("slow", msg.ID)
	wantStatus(p.app, msg, "delivered", `{"delivered":1,"pending":0}`)
}

func TestPollingEndpointMakesNoRequests(t *testing.T) {
	s, org := serve(t)
	p := newPoller(org.NewApp())
	id := p.send(1)[0]
	since := fmt.Sprintf(`{"since":%q}`, s.timeIn(-time.Hour))
	p.do("POST", "/msg/"+id+"/endpoint/@/resend", "").Fails(400, "polling_endpoint")
	for _, path := range []string{"/endpoint/@/recover", "/endpoint/@/replay-missing", "/endpoint/@/bulk-replay"} {
		p.do("POST", path, since).Fails(400, "polling_endpoint")
	}
	p.do("PATCH", "/endpoint/@", `{"url":"`+svixuser.UnusedURL+`"}`).Invalid("body", "url")
	p.do("PUT", "/endpoint/@/headers", `{"headers":{"a":"b"}}`).Invalid("body", "headers")
	p.do("PUT", "/destination/"+p.app.NewEndpoint(svixuser.UnusedURL, `"disabled":true`).ID, `{"type":"pollingEndpoint"}`).Is(422)
	test := p.do("POST", "/endpoint/@/send-test", ping).Is(202).Text("id")
	p.do("PATCH", "/endpoint/@", `{"disabled":true}`).Is(200)
	wantStatus(p.app, p.app.Send("a"), "skipped", `{"skipped":2}`)
	p.poll("c").Lists(id, test)
}

func TestSelectiveFilterOfPollingEndpointIsNoCondition(t *testing.T) {
	s, org := serve(t)
	p := newPoller(org.NewApp())
	p.do("PUT", "/endpoint/@/filter", `{"filter":{"data":{"n":1}}}`).Is(204)
	s.mark()
	p.send(1)
	p.get("/endpoint/@/health").Has(`{"filtered":1}`)
	sendPayload(p.app, `{"n":1}`)
	p.send(100) // all that the count reads
	p.get("/endpoint/@/health").Has(`{"filtered":0}`)
}

func TestDeletionsOfPollingLeaveConsistentData(t *testing.T) {
	s, org := serve(t)
	p, other := newPoller(org.NewApp()), newPoller(org.NewApp())
	own, msg := p.token(""), p.app.Send("a")
	p.drain("c", msg.ID)
	p.do("DELETE", consumersPath+"/c", "").Is(204)
	p.do("DELETE", consumersPath+"/c", "").NotFound()
	p.poll("c").Lists(msg.ID)
	p.do("DELETE", "/endpoint/@", "").Is(204)
	own.do("GET", "/poller/@", "").Is(401)
	wantStatus(p.app, msg, "skipped", `{"skipped":1}`)
	other.drain("c", other.send(1)...)
	other.app.Delete("").Is(204)
	s.stopAndCheck()
}
