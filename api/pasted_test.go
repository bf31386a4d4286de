package api

import (
	"fmt"
	"strings"
	"testing"
)

// wantAccepted makes a request that goes beyond the OpenAPI documents, which state only the usual forms.
func (s *shopFixture) wantAccepted(method, path, body string) {
	s.t.Helper()
	const format = "%s %s HTTP/1.1\r\nHost: x\r\nConnection: close\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s"
	if got := s.raw(fmt.Sprintf(format, method, path, s.key, len(body), body)); !strings.HasPrefix(got, "HTTP/1.1 20") {
		s.t.Fatalf("%s %s: %s", method, path, got)
	}
}

func TestPastedEndpointIsDelivered(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const secret = "whsec_Q+/xMjM0NTY3ODkwYWJjZGVmZ2hpamtsbW5vcHFyc3Q="
	path := "/my%20hook?off=50%&" + strings.Repeat("a", 8000)
	pasted := "http://me@corp.test:p%w@" + s.receiver.authority() + strings.Replace(path, "%20", " ", 1) + `#top\u200b\n`
	s.do("PATCH", erpPath, s.key, `{"url":"`+pasted+`"}`).wantParts(200, `"http://me%40corp.test:p%25w@`+s.receiver.authority()+"/my%20hook")
	s.do("GET", erpPath, s.customerToken(`["ViewBase"]`), "").wantParts(200, `"http://***@`+s.receiver.authority()+"/my%20hook")
	s.do("PUT", erpPath+"/headers", s.key, `{"headers":{" X-Team\u00a0":"abc \r\n","X-Gone":"1"}}`).want(204)
	s.wantAccepted("PATCH", erpPath+"/headers", `{"deleteHeaders":["X-Gone "]}`)
	s.do("GET", erpPath+"/headers", s.key, "").wantParts(200, `{"X-Team":"abc"}`)
	s.wantAccepted("POST", erpPath+"/secret/rotate", `{"key":" 'whsec_Q-_xMjM0NTY3ODkwYWJjZGVmZ2hpamtsbW5vcHFyc3Q'\n"}`)
	s.do("GET", erpPath+"/secret", s.key, "").wantParts(200, secret)

	s.do("POST", shopPath+"/msg", s.key, `{"eventType":"a","payload":{}}`).want(202)
	got := s.receiver.next(t)
	if got.path != path || got.header.Get("X-Team") != "abc" || got.header.Get("Authorization") != "Basic bWVAY29ycC50ZXN0OnAldw==" {
		t.Errorf("the receiver got %.40s with %v", got.path, got.header)
	}

	s.do("PATCH", erpPath, s.key, `{"url":"<`+s.receiver.url+`|hook>"}`).wantParts(422, "at position 1: give the URL alone")
	s.do("PATCH", erpPath, s.key, `{"url":"`+s.receiver.url+path+strings.Repeat("a", 200)+`"}`).wantParts(422, "8192")
	s.do("POST", "/api/v1/operational-webhook/endpoint", s.key, `{"url":" `+s.receiver.url+`/50%off#a"}`).wantParts(201, `/50%off"`)
}

func TestEndpointURLLimitFollowsOption(t *testing.T) {
	for chars, want := range map[int]int{500: 500, 2048: 8192, 4096: 8192, 10_000: 10_000} {
		if got := (&Options{URLChars: chars}).endpointURLChars(); got != want {
			t.Errorf("URLChars %d: %d, want %d", chars, got, want)
		}
	}
}

func TestPastedSendKeepsRefusalsOfContract(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	key := s.account()
	send := `{"target":" ` + s.receiver.url + `/a b\n","headers":{"X-Team":"abc\u200b "},"not_before":"2020-01-01 00:00:00+00"}`
	s.wantAccepted("POST", "/v1/send", send)
	s.wantAccepted("POST", "/v1/send/batch", "["+send+"]")
	for range 2 {
		if got := s.receiver.next(t); got.path != "/a%20b" || got.header.Get("X-Team") != "abc" {
			t.Errorf("the receiver got %s with %v", got.path, got.header)
		}
	}
	target := `{"target":"` + s.receiver.url
	s.do("POST", "/v1/send", key, target+`/#a"}`).wantParts(400, `"invalid target: it has a fragment"`, "at position")
	s.do("POST", "/v1/send", s.key, `{"target":"http://u@`+s.receiver.authority()+`/#a"}`).wantParts(400, "fragment")
	s.do("POST", "/v1/send", key, `{"target":"http://a@b:c@`+s.receiver.authority()+`"}`).wantParts(400, "user name or password")
	s.do("POST", "/v1/send", key, target+"/"+strings.Repeat("a", 2048)+`"}`).wantParts(400, "2048")
	s.do("POST", "/v1/send", key, target+`","headers":{"X-A\u00a0":"1"}}`).wantParts(400, `X-A\\u00a0`, "is not a legal header name")
	s.do("POST", "/v1/send", key, target+`","headers":{"X-A":"1\n"}}`).wantParts(400, "headers.X-A", "line break")
	s.do("POST", "/v1/send", key, target+`","not_before":1577836800}`).want(400)
}

func TestTimesOfOtherSystemsAreRead(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	for _, path := range []string{"/v1/deliveries?since=", "/v1/audit?until=", shopPath + "/msg?after="} {
		for _, text := range []string{"2026-06-10+16:22:10+0200", "2026-06-10t14:22:10z", "1781101330000"} {
			s.wantAccepted("GET", path+text, "")
		}
		s.do("GET", path+"2026-06-10T14:22:10", s.key, "").wantParts(400, "no time zone: add Z")
	}
	s.wantAccepted("POST", "/v1/keys", `{"expires_at":"2099-06-10 16:22:10 +0200 CEST"}`)
	s.do("GET", "/v1/keys", s.key, "").wantParts(200, "2099-06-10T14:22:10Z")
	s.wantAccepted("POST", erpPath+"/recover", fmt.Sprintf(`{"since":%d}`, s.engine.Now().Unix()-3600))
	s.do("POST", erpPath+"/recover", s.key, `{"since":"2026-06-10"}`).wantParts(422, "add T00:00:00Z")
}

func TestRefusalOfPastedKeyNamesTheCause(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	for key, want := range map[string]string{"Bearer " + s.key: "itself begins with", `"` + s.key + `"`: "has quotes", s.key + "\u00a0": "invisible character"} {
		for _, path := range []string{"/v1/deliveries", "/v1/accounts", shopPath, "/v2/schedules"} {
			s.do("GET", path, key, "").wantParts(401, want)
		}
		s.do("POST", "/v1/send", key, `{"target":"`+s.receiver.url+`"}`).wantParts(401, want)
	}
	s.do("POST", "/v1/domains", s.key, `{"domain":" example.com\u200e\n"}`).wantParts(201, `"example.com"`)
	s.do("POST", "/v1/session", "", signInBody("Bearer "+s.key)).wantParts(401, "itself begins with")

	// Quotes can be a part of the admin token.
	s.SetAdminToken(`"quoted-admin-token"`)
	s.do("GET", "/v1/accounts", `"quoted-admin-token"`, "").want(200)
	s.do("GET", "/v1/accounts", "quoted-admin-token", "").want(401)
}
