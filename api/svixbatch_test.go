package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

const (
	shopBatchPath = shopPath + "/msg/batch"
	anyBatchPath  = "/api/v1/msg/batch"
)

func messageBatch(messages ...string) string {
	return `{"messages":[` + strings.Join(messages, ",") + `]}`
}

// numbered returns messages with the payloads {"n":from} and so on, and with further fields.
func numbered(from, count int, more string) (messages []string) {
	for n := from; n < from+count; n++ {
		messages = append(messages, fmt.Sprintf(`{%s"eventType":"paid","payload":{"n":%d}}`, more, n))
	}
	return messages
}

// outcomes returns "new", "duplicate" or the status for each result of a batch, and the ids.
func (a *response) outcomes() (text string, ids []any) {
	a.t.Helper()
	var words []string
	for _, r := range a.want(202)["results"].([]any) {
		r := r.(map[string]any)
		ids = append(ids, r["id"])
		switch {
		case r["duplicate"] == true:
			words = append(words, "duplicate")
		case r["id"] != nil:
			words = append(words, "new")
		default:
			words = append(words, fmt.Sprint(r["status"]))
		}
	}
	return strings.Join(words, " "), ids
}

func (a *response) wantOutcomes(want string) (ids []any) {
	a.t.Helper()
	got, ids := a.outcomes()
	must.Equal(a.t, "the results", got, want)
	return ids
}

func TestMessageBatchArrivesInOrderWithItsBytes(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.do("PUT", erpPath+"/order", s.key, `{"ordered":true}`).want(204)
	const odd = "{ \"b\" : 1.0e0,\n\t\"a\":\"\\u00e9<\" }"
	s.do("POST", shopBatchPath, s.key, messageBatch(append(numbered(0, 5, ""), `{"eventType":"a","payload": `+odd+` }`)...)).want(202)
	s.do("POST", anyBatchPath, s.key, messageBatch(numbered(5, 5, `"app":"shop",`)...)).want(202)
	for n := range 10 {
		must.Equal(t, "the payload", s.receiver.next(t).body, fmt.Sprintf(`{"n":%d}`, n))
		if n == 4 {
			must.Equal(t, "the payload", s.receiver.next(t).body, odd)
		}
	}
	s.do("POST", shopBatchPath, s.key, messageBatch()).wantParts(202, `{"results":[]}`)
}

func TestMalformedMessageRefusesItsBatchAndIsNamed(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true, BatchSends: 3}, nil)
	key := s.account()
	s.do("POST", "/api/v1/app", key, `{"name":"Shop","uid":"shop"}`).want(201)
	for path, app := range map[string]string{shopBatchPath: "", anyBatchPath: `"app":"shop",`} {
		good := numbered(0, 1, app)[0]
		for bad, field := range map[string]string{
			`{` + app + `"payload":{}}`:                                                         ".eventType",
			`{` + app + `"eventType":"a","payload":[1]}`:                                        ".payload",
			`{` + app + `"eventType":"a","payload":{},"event_id":"1"}`:                          ".event_id",
			`{` + app + `"eventType":"a","payload":{},"payloadRetentionPeriod":91}`:             ".payloadRetentionPeriod",
			`{` + app + `"eventType":"a","payload":{},"application":{"name":"a"}}`:              ".application",
			`{` + app + `"eventType":"a","payload":{"a":"` + strings.Repeat("x", 2<<20) + `"}}`: "",
			`{` + app + strings.Repeat(`"tags":null,`, 32) + `"eventType":"a","payload":{}}`:    "",
			`null`: "", `"text"`: "", `7`: "",
		} {
			s.do("POST", path, key, messageBatch(good, bad, good)).wantInvalid("body.messages.[1]" + field)
		}
		s.do("POST", path, key, `{}`).wantInvalid("body.messages")
		s.do("POST", path, key, `{"messages":{}}`).wantInvalid("body.messages")
		s.do("POST", path, key, `{"messages":[`+good+`],"dryRun":true}`).wantInvalid("body.dryRun")
		s.do("POST", path, key, `[`+good+`]`).wantParts(422, "jsondecode")
		s.do("POST", path, key, `{"messages":[`+good+`,]}`).wantParts(422, "jsondecode")
		s.do("POST", path, key, `{"messages":[`+good+`,{"a":"\xff"}]}`).wantParts(422, "jsondecode")
		s.do("POST", path, key, `{"messages":[`+good+`,{"a":`).wantParts(422, "jsondecode")
		s.do("POST", path, key, `{"messages":[`+good+`]}x`).wantParts(422, "jsondecode")
		s.do("POST", path, key, messageBatch(good, good, good, good)).wantCode(413, "payload_too_large", "--max-batch-sends")
	}
	s.do("POST", shopBatchPath, key, messageBatch(`{"event_type":"a","payload":{}}`, `{}`)).wantParts(422, `Otherwise remove it","type":"value_error"},{"loc":["body","messages","[1]"`)
	s.do("POST", anyBatchPath, key, messageBatch(numbered(0, 1, "")...)).wantInvalid("body.messages.[0].app")
	s.do("POST", shopBatchPath, key, messageBatch(numbered(0, 1, `"app":"other",`)...)).wantInvalid("body.messages.[0].app")
	s.do("GET", shopPath+"/msg", key, "").wantParts(200, `"data":[]`)
}

func TestMissingApplicationFailsOnlyItsOwnMessages(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	here, gone := numbered(0, 2, `"app":"shop",`), numbered(2, 1, `"app":"gone",`)
	a := s.do("POST", anyBatchPath, key, messageBatch(here[0], gone[0], here[1]))
	ids := a.wantOutcomes("new 404 new")
	a.wantParts(202, `"code":"not_found"`, "gone")
	s.do("GET", fmt.Sprint(shopPath, "/msg/", ids[2]), key, "").wantParts(200, `"payload":{"n":1}`)
	must.Equal(t, "the refusals", s.refusals(key), "notice 1")
	shop := fmt.Sprintf(`"app":%q,`, s.do("GET", shopPath, key, "").want(200)["id"])
	s.do("POST", anyBatchPath, s.account(), messageBatch(numbered(0, 1, shop)...)).wantOutcomes("404")
	s.do("POST", "/api/v1/app/gone/msg/batch", key, messageBatch(numbered(0, 1, "")...)).wantCode(404, "not_found")
}

func TestRepeatedMessageBatchCreatesNoSecondMessage(t *testing.T) {
	t.Parallel()
	for path, app := range map[string]string{shopBatchPath: "", anyBatchPath: `"app":"shop",`} {
		s, key := startSvix(t, nil)
		event := func(id string) string { return numbered(0, 1, app+`"eventId":"`+id+`",`)[0] }
		first := s.do("POST", path, key, messageBatch(event("a"), event("batch"), event("a"))).wantOutcomes("new new duplicate")
		second := s.do("POST", path, key, messageBatch(event("batch"), event("c"))).wantOutcomes("duplicate new")
		must.Equal(t, "the ids of the duplicates", []any{first[2], second[0]}, first[:2])
		s.do("POST", shopPath+"/msg", key, strings.Replace(event("c"), app, "", 1)).want(409)

		keyed := numbered(0, 2, app)
		first = s.do("POST", path, key, messageBatch(keyed...), "Idempotency-Key: k").wantOutcomes("new new")
		second = s.do("POST", path, key, messageBatch(keyed...), "Idempotency-Key: k").wantOutcomes("duplicate duplicate")
		must.Equal(t, "the ids of the repeat", second, first)
		s.do("POST", path, key, messageBatch(keyed[0], keyed[0], event("e")), "Idempotency-Key: k").wantCode(409, "conflict", "messages[1]")
		s.do("POST", path, key, messageBatch(event("d"), event("e")), "Idempotency-Key: k").wantCode(409, "conflict", "messages[0]")
		must.Equal(t, "the messages", len(s.listed(key, shopPath+"/msg")), 5)
		s.do("POST", path, key, messageBatch(keyed...), "Idempotency-Key: other").wantOutcomes("new new")
	}
}

func TestRateLimitRefusesAllOfAnApplicationsBatchAndTheRestOfAnother(t *testing.T) {
	t.Parallel()
	clock, step := steppedClock()
	s, key := startSvix(t, func(o *engine.Options) { clock(o); o.RatePerMinute = 3 })
	s.do("POST", shopBatchPath, key, messageBatch(numbered(0, 4, "")...)).wantCode(400, "limit_reached", "3 messages a minute", "has 4")
	s.do("POST", shopBatchPath, key, messageBatch(numbered(0, 2, "")...), "Idempotency-Key: k").wantOutcomes("new new")
	s.do("POST", shopBatchPath, key, messageBatch(numbered(2, 2, "")...)).wantCode(429, "rate_limited")
	s.do("POST", shopBatchPath, key, messageBatch(numbered(0, 2, "")...), "Idempotency-Key: k").wantOutcomes("duplicate duplicate")
	once := messageBatch(numbered(0, 1, `"eventId":"once",`)...)
	s.do("POST", shopBatchPath, key, once).wantOutcomes("new")
	s.do("POST", shopBatchPath, key, once).wantOutcomes("duplicate")
	must.Equal(t, "the messages", len(s.listed(key, shopPath+"/msg")), 3)
	step(20 * time.Second)

	// Each repeat gets further, because duplicates do not count.
	batch := messageBatch(numbered(0, 4, `"app":"shop",`)...)
	a := s.do("POST", anyBatchPath, key, batch, "Idempotency-Key: k")
	a.wantOutcomes("new 429 429 429")
	a.wantParts(202, `"retryAfter":`)
	step(time.Minute)
	s.do("POST", anyBatchPath, key, batch, "Idempotency-Key: k").wantOutcomes("duplicate new new new")
}

func TestLargestMessageBatchPassesAFollower(t *testing.T) {
	t.Parallel()
	_, follower, _, _ := startPair(t)
	key := follower.account()
	follower.do("POST", "/api/v1/app", key, `{"name":"Shop","uid":"shop"}`).want(201)
	batch := messageBatch(numbered(0, 10_000, `"app":"shop","tags":["`+strings.Repeat("x", 120)+`"],"channels":["`+strings.Repeat("y", 120)+`"],`)...)
	got, _ := follower.do("POST", anyBatchPath, key, batch).outcomes()
	must.Equal(t, "the new messages", strings.Count(got, "new"), 10_000)
}
