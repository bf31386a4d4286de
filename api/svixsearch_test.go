package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/harnesstest"
)

func TestKeyBarredFromPayloadsCannotSearchThem(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.createMessage(`"payload":{"card":"4242"}`)
	barred, _ := s.keyWith(s.key, `{"payloads":false}`)
	for _, token := range []string{barred, s.portalToken(barred, "shop", "")} {
		// The response is the same whether or not the text occurs.
		hit := s.do("GET", shopPath+"/msg?with_content=false&limit=0&payload=4242", token, "")
		hit.wantCode(403, "insufficient access", "payloads are hidden")
		if miss := s.do("GET", shopPath+"/msg?with_content=false&limit=0&payload=1111", token, ""); miss.body != hit.body {
			t.Errorf("a miss gets %s, and a hit %s", miss.body, hit.body)
		}
		s.do("GET", shopPath+"/msg?status=failed", token, "").want(200)
	}
}

func TestEmptyPageOfASearchNamesWhereItContinues(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	send := func(text string) string {
		return s.do("POST", shopPath+"/msg?with_content=false", key, `{"eventType":"a","payload":{"a":"`+text+`"}}`).want(202)["id"].(string)
	}
	// Nine payloads pass the bound on bytes.
	ids := []string{send("oldest")}
	for range 9 {
		ids = append(ids, send(strings.Repeat("x", 1<<20-1<<16)))
	}
	ids = append(ids, send("newest"))
	for _, c := range []struct{ query, field, position, found string }{
		{"payload=oldest", "iterator", ids[1], ids[0]},
		{"payload=newest&after=2020-01-01T00:00:00Z", "prevIterator", "-" + ids[9], ids[10]},
	} {
		path := shopPath + "/msg?" + c.query
		s.do("GET", path, key, "").wantParts(200, `"data":[]`, `"done":false`, `"messages":10`, fmt.Sprintf("%q:%q", c.field, c.position))
		s.do("GET", path+"&iterator="+c.position, key, "").wantParts(200, `"id":"`+c.found, `"done":true`, `"messages":1,`)
	}
}

func TestDryRunCountsALongPeriodInParts(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	s := startShop(t)
	s.do("PATCH", erpPath, s.key, `{"disabled":true}`).want(200)
	for range 2005 {
		s.createMessage(`"payload":{}`)
	}
	const path, body = erpPath + "/replay-missing?dry_run=true", `{"since":"2020-01-01T00:00:00Z"}`
	first := s.do("POST", path, s.key, body)
	first.wantParts(200, `"count":2000,`, `"exact":false`, `"until":"`)
	s.do("POST", path+"&iterator="+first.want(200)["iterator"].(string), s.key, body).wantParts(200, `"count":5,`, `"exact":true`)
}

func TestCustomersDryRunCountsAsARead(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s, key := startSvix(t, func(o *engine.Options) { o.Now = func() time.Time { return now } })
	token := s.portalToken(key, "shop", "")
	const path = shopPath + "/endpoint/none"
	for s.do("DELETE", path, token, "").status == 404 {
	}
	body := fmt.Sprintf(`{"since":%q}`, now.Format(time.RFC3339))
	s.do("POST", path+"/recover?dry_run=true", token, body).want(404)
	s.do("POST", path+"/recover?dry_run=false", token, body).want(429)
	s.do("DELETE", path+"?dry_run=true", token, "").want(429)
}

func TestNoAndOffMeanNoDryRun(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	body := fmt.Sprintf(`{"since":%q}`, time.Now().Add(-time.Hour).Format(time.RFC3339))
	for _, route := range []string{"/recover?dry_run=no", "/replay-missing?dry_run=off"} {
		// do would reject these spellings, because the document keeps a boolean for generated clients.
		const request = "POST %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
		if got := s.raw(fmt.Sprintf(request, erpPath+route, s.key, len(body), body)); !strings.HasPrefix(got, "HTTP/1.1 202") {
			t.Errorf("%s: %s", route, got)
		}
	}
}
