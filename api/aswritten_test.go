package api

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/harepost/harepost/test/must"
)

func TestEveryRouteOfV1RefusesWhatItDoesNotKnow(t *testing.T) {
	t.Parallel()
	_, requests := readMatrix(t)
	synctest.Test(t, func(t *testing.T) {
		m := newMatrixRun(t, matrixRow{name: "full key", home: "shop"}, false)
		operator, _ := m.credential("admin token")
		entries, tried := m.logEntries(), 0
		for _, r := range requests {
			if !strings.HasPrefix(r.target, "/v1/") {
				continue
			}
			variants := r.with("colour=red", "")
			if r.method != "GET" {
				variants = append(variants, r.with("", `"colour":"red"`)...)
			}
			for _, v := range variants {
				target, body := m.fill(v.target, m.shop.ids), m.fill(v.body, m.shop.ids)
				a := m.call(m.caller, v.method, target, body)
				if a.status == 401 || a.status == 403 {
					a = m.call(operator, v.method, target, body)
				}
				if a.status != 400 || !strings.Contains(a.body, "colour") && !strings.Contains(a.body, "request has a body") {
					t.Errorf("%s %s: %d %.200s", v, v.body, a.status, a.body)
				}
				must.Equal(t, "the log's entries after "+v.String()+" "+v.body, m.logEntries(), entries)
				tried++
			}
		}
		must.Equal(t, "more than 150 requests were tried", tried > 150, true)
	})
}

func TestParameterHasOneValue(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	for query, word := range map[string]string{
		"state=dead_letter": "status", "label=a&label=b": "twice", "limit=1&limit=2": "twice", "consistency=stale&consistency=strong": "twice",
		"label=": "empty", "host": "empty", "account_id=": "empty", "account_id=acc_0000000000002": "its own account",
	} {
		s.do("GET", "/v1/deliveries?"+query, key, "").refused(400, word)
	}
	own := s.do("GET", "/v1/session", key, "").want(200)["account"].(map[string]any)["id"].(string)
	for _, path := range []string{"deliveries?label=a&label=a", "deliveries?cursor=&limit=", "destinations?prefix=", "keys?account_id=" + own} {
		must.Equal(t, path, s.do("GET", "/v1/"+path, key, "").want(200)["warnings"], nil)
	}
}

func TestWhatTheServerHasShownCanBeWrittenBack(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.trustedKey()
	create := func(path, key, body string) *response { return s.do("POST", path, key, body) }
	f := func(method, path, key string, shown *response) {
		t.Helper()
		if a := s.do(method, path, key, shown.body); !shown.want2xx() || !a.want2xx() {
			t.Errorf("%s with %s: %d %s", a.what, shown.body, a.status, a.body)
		}
	}
	queue := create("/v1/queues", key, `{"name":"a","parallelism":7}`)
	create("/v1/queues", key, `{"name":"b"}`).want(201)
	f("PATCH", "/v1/queues/a", key, queue)
	f("PATCH", "/v1/queues/b", key, queue)
	f("POST", "/v1/queues", key, queue)
	s.do("GET", "/v1/queues/b", key, "").wantParts(200, `"name":"b","parallelism":7`)
	s.do("PATCH", "/v1/queues/b", key, `{"name":"a","parallelism":2}`).want(200)
	s.do("PATCH", "/v1/queues/b", key, `{"active":false}`).refused(400, "paused")
	for _, rename := range []string{`{"name":"a"}`, `{"name":"c","parallelism":2}`} {
		s.do("PATCH", "/v1/queues/b", key, rename).refused(400, "cannot be changed")
	}

	account := func() string {
		return "/v1/accounts/" + create("/v1/accounts", adminToken, `{"name":"`+s.freeName("x")+`"}`).want(201)["account_id"].(string)
	}
	original, other := account(), account()
	shown := s.do("GET", original, adminToken, "")
	f("PATCH", original, adminToken, shown)
	s.do("DELETE", original, adminToken, "").want(204) // frees the name
	f("PATCH", other, adminToken, shown)
	s.do("DELETE", other, adminToken, "").want(204)
	f("POST", "/v1/accounts", adminToken, shown)
	f("POST", "/v1/domains", key, create("/v1/domains", key, `{"domain":"example.com"}`))
	f("PUT", "/v1/signing-secret", key, create("/v1/signing-secret/rotate", key, ""))
	f("PATCH", "/v1/default-policy", key, s.do("PATCH", "/v1/default-policy", key, `{"max_attempts":99}`))

	limited := s.do("PATCH", "/v1/destinations/flow:a", key, `{"rate":2,"paused":true,"quota":{"limit":1,"period_seconds":60}}`)
	limited.body = strings.TrimPrefix(limited.body[:strings.LastIndex(limited.body, "]")], `{"data":[`)
	s.do("PATCH", "/v1/destinations/flow:b", key, limited.body).wantParts(200, `"rate":2`, `"paused":true`)
	s.do("PATCH", "/v1/destinations/flow:b", key, `{"limit":2}`).refused(400, "unknown field")
}

func TestDeliveryThatWasReadCanBeSentAnew(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target := s.trustedKey(), startReceiver(t, 200)
	request := `{"target":"` + target.url + `","headers":{"X-Token":"a"},"delivery":{"max_attempts":9}`
	id := s.sendOK(key, request+`,"body":{"a":1},"ordering_key":"k","callback":`+request+`}}`)
	target.next(t)
	target.next(t)
	path := "/v1/deliveries/" + id
	anew := s.sendOK(key, s.do("GET", path+"?include=payload", key, "").body)
	must.Equal(t, "the body", target.next(t).body, `{"a":1}`)
	must.Equal(t, "the callback's header", target.next(t).header.Get("X-Token"), "a")
	must.Equal(t, "the policies", strings.Count(s.do("GET", "/v1/deliveries/"+anew, key, "").body, `"max_attempts":9`), 2)

	s.do("POST", "/v1/send", key, s.do("GET", path, key, "").body).refused(400, "body is missing", "include=payload")
	s.do("POST", "/v1/send", key, s.edited(path+"?include=payload", key, func(v map[string]any) { v["delay"] = 1 })).refused(400, "delay_ms")
	s.do("POST", "/v1/send", key, `{"target":"`+target.url+`","status":"queued"}`).refused(400, "unknown field")
}

func TestSendWithAMaskIsRefused(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, url := s.account(), startReceiver(t, 200).url
	masked, redacted := `{"target":"`+url+`","headers":{"X-Api-Key":"***"}}`, "REDACTED:"+strings.Repeat("a", 64)
	for _, a := range []*response{
		s.do("POST", "/v1/send", key, masked),
		s.do("POST", "/v1/send", key, `{"target":"`+url+`","failure_callback":`+masked+`}`),
		s.do("POST", "/v1/send", key, `{"target":"`+url+`","body":"`+redacted+`"}`),
		s.do("POST", "/v1/send/batch", key, "["+masked+"]"),
		s.do("POST", "/v1/schedules", key, `{"cron":"`+leapDay+`","send":`+masked+`}`),
		s.do("POST", "/v2/publish/"+url, key, "", "Upstash-Forward-X-Api-Key: ***"),
		s.do("POST", "/v2/publish/"+url, key, redacted),
		s.do("POST", "/v2/schedules/"+url, key, redacted, "Upstash-Cron: "+leapDay),
		s.publishBatch(key, `{"destination":"`+url+`","headers":{"Upstash-Forward-X-Api-Key":"***"}}`),
	} {
		a.wantParts(400, "it is the mask")
	}
	s.sendOK(key, `{"target":"`+url+`","headers":{"X-Rating":"****"},"body":"***"}`)
}

func TestSendersOwnSignatureArrivesUnlessTheServerSigns(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target := s.trustedKey(), startReceiver(t, 200)
	send := `{"target":"` + target.url + `","headers":{"webhook-signature":"v1,own","Webhook-Token":"a"}`
	must.Equal(t, "the warnings", s.do("POST", "/v1/send", key, send+"}").want(202)["warnings"], nil)
	must.Equal(t, "the signature", target.next(t).header.Get("Webhook-Signature"), "v1,own")

	s.do("POST", "/v1/send", key, send+`,"sign":true}`).wantParts(202, "because the server signs")
	got := target.next(t).header
	signatures := got.Values("Webhook-Signature")
	must.Equal(t, "only the server's signature", len(signatures) == 1 && signatures[0] != "v1,own" && got.Get("Webhook-Token") == "a", true)

	both := `{"target":"` + strings.Replace(target.url, "://", "://a:b@", 1) + `","headers":{"Authorization":"c"}}`
	s.do("POST", "/v1/send", key, both).refused(400, "give one of them")
}

func TestRepeatOfASendThatWillNotArriveIsRefused(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, url := s.account(), startReceiver(t, 400).url
	reminder := `{"target":"` + url + `","idempotency_key":"a","delay_ms":3600000}`
	id := s.sendOK(key, reminder)
	s.do("POST", "/v1/send", key, reminder).wantParts(202, `"duplicate":true`)
	s.do("POST", "/v1/deliveries/"+id+"/cancel", key, "").want(200)
	s.do("POST", "/v1/send", key, reminder).wantParts(409, `"duplicate_of":"`+id, "which was canceled; send it with a new key")
	s.do("POST", "/v1/send/batch", key, "["+reminder+"]").wantParts(400, `"status":409`, id)

	rejected := `{"target":"` + url + `","idempotency_key":"b"}`
	s.awaitFinal(key, s.sendOK(key, rejected))
	s.do("POST", "/v1/send", key, rejected).wantParts(409, "which has failed")

	delivered := `{"target":"` + startReceiver(t, 200).url + `","idempotency_key":"b"}`
	s.awaitFinal(key, s.sendOK(key, delivered))
	s.do("POST", "/v1/send", key, delivered).wantParts(202, `"duplicate":true`)

	headers := []string{"Upstash-Deduplication-Id: c", "Upstash-Delay: 1h"}
	s.do("DELETE", "/v2/messages/"+s.publish(key, url, "", headers...), key, "")
	s.do("POST", "/v2/publish/"+url, key, "", headers...).wantWarning(202, "which was canceled")
}
