package api

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// trustedKey creates a trusted account and returns its key.
func (s *testServer) trustedKey() string {
	s.t.Helper()
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"`+s.freeName("own")+`","trusted":true}`).want(201)
	if created["trusted"] != true {
		s.t.Errorf("created %v", created)
	}
	return created["api_key"].(string)
}

func TestTrustedAccountSendsToPrivateTargetsWithoutDomains(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{PrivateNames: []string{"localhost"}}, nil)
	key := s.trustedKey()
	r := startReceiver(t, 200)
	port := r.url[strings.LastIndexByte(r.url, ':'):]
	for _, name := range []string{"orders", "orders.shop.svc.cluster.local", "db.internal", "nas.home.arpa", "my_app.internal", "hooks.example.com"} {
		s.setName(name, "A", "127.0.0.1")
		s.do("POST", "/v1/send", key, `{"target":"http://`+name+port+`/hook"}`).want(202)
		if got := r.next(t); got.path != "/hook" || got.header.Get("Host") != "" {
			t.Errorf("%s: %+v", name, got)
		}
	}
	s.do("POST", "/v1/send", key, `{"target":"`+r.url+`/literal"}`).want(202)
	if got := r.next(t); got.path != "/literal" {
		t.Errorf("literal: %+v", got)
	}
	// An untrusted account cannot use these targets.
	other := s.account()
	s.do("POST", "/v1/send", other, `{"target":"https://orders`+port+`/hook"}`).refused(400, "single label", "accounts set ACCOUNT --trusted", "--egress-allow")
	s.do("POST", "/v1/send", other, `{"target":"`+r.url+`/hook"}`).refused(400, "IP address")
	s.do("POST", "/v1/send", other, `{"target":"http://hooks.example.com`+port+`/hook"}`).refused(400, "only https")
	s.do("POST", "/v1/send", other, `{"target":"https://db.internal`+port+`/hook"}`).refused(403, "Verify db.internal")
}

func TestTrustedAccountLearnsWhichAddressWasRefused(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.trustedKey()
	s.setName("app.internal", "A", "10.1.2.3")
	s.do("POST", "/v1/send", key, `{"target":"http://app.internal/"}`).refused(400, "app.internal", "10.1.2.3", "--egress-allow 127.0.0.0/8,10.0.0.0/8")
	s.do("POST", "/v1/send", key, `{"target":"http://169.254.169.254/latest"}`).refused(400, "link-local")
	if log := s.log.String(); strings.Count(log, "SSRF protection refused") != 2 || !strings.Contains(log, "10.1.2.3") {
		t.Errorf("logged: %s", log)
	}
}

func TestCredentialsAreForwardedForTrustedAccountsAndMasked(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	key := s.trustedKey()
	r := startReceiver(t, 200)
	address := strings.TrimPrefix(r.url, "http://")
	send := func(fields string) (received, map[string]any) {
		t.Helper()
		d := s.do("POST", "/v1/send", key, `{`+fields+`}`).want(202)
		return r.next(t), s.do("GET", "/v1/deliveries/"+d["queue_id"].(string)+"?include=payload", key, "").want(200)
	}
	got, shown := send(`"target":"` + r.url + `/a","headers":{"Authorization":"Bearer hush","Cookie":"id=hush","X-Event":"paid"}`)
	if got.header.Get("Authorization") != "Bearer hush" || got.header.Get("Cookie") != "id=hush" {
		t.Errorf("received %v", got.header)
	}
	if h := shown["headers"].(map[string]any); h["Authorization"] != "***" || h["Cookie"] != "***" || h["X-Event"] != "paid" {
		t.Errorf("shown %v", h)
	}

	got, shown = send(`"target":"http://us%40er:p%3Ass@` + address + `/b?x=y@z"`)
	if got.header.Get("Authorization") != "Basic dXNAZXI6cDpzcw==" || got.path != "/b?x=y@z" { // us@er:p:ss
		t.Errorf("received %s %v", got.path, got.header)
	}
	if shown["target"] != "http://***@"+address+"/b?x=y@z" {
		t.Errorf("shown %v", shown["target"])
	}

	s.do("POST", "/v1/send", key, `{"target":"http://a%3A:b@`+address+`/"}`).refused(400, "colon")
	if log := s.log.String(); strings.Contains(log, "hush") || strings.Contains(log, "dXNAZXI6cDpzcw") {
		t.Errorf("a credential is in the log: %s", log)
	}
}

func TestOnlyTheOperatorTrustsAnAccount(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{OpenSignup: true}, nil)
	s.do("POST", "/v1/accounts", "", `{"name":"a","trusted":true}`).refused(403, "operator")
	s.do("POST", "/v1/accounts", "", `{"name":"a","trusted":false}`).want(201)
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"b","trusted":true}`).want(201)
	path, key := "/v1/accounts/"+created["account_id"].(string), created["api_key"].(string)
	if s.do("GET", path, adminToken, "").want(200)["trusted"] != true {
		t.Error("the account is not shown as trusted")
	}
	s.do("POST", "/v1/send", key, `{"target":"https://other.example/"}`).want(202)
	s.do("PATCH", path, adminToken, `{"trusted":false}`).want(200)
	s.do("POST", "/v1/send", key, `{"target":"https://other.example/"}`).refused(403, "not verified")
	s.do("PATCH", path, adminToken, `{"trusted":"yes"}`).refused(400, "trusted")

	s = startServer(t, Options{TrustedAccounts: true}, nil)
	if created := s.do("POST", "/v1/accounts", adminToken, `{"name":"a"}`).want(201); created["trusted"] != true {
		t.Errorf("with TrustedAccounts, created %v", created)
	}
}

// A domain to which nothing could be delivered is not accepted for verification.
func TestPrivateDomainsFollowTheAddressGuard(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, func(o *engine.Options) {
		tr, err := transport.New(transport.Options{Resolver: "127.0.0.1:1"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(tr.Close)
		o.Transport = tr
	})
	s.do("POST", "/v1/domains", s.account(), `{"domain":"shop.internal"}`).refused(400, "--egress-allow")
	s.do("POST", "/v1/domains", s.account(), `{"domain":"shop.example"}`).want(201)

	s = startServer(t, Options{}, nil)
	s.do("POST", "/v1/domains", s.account(), `{"domain":"shop.internal"}`).want(201)
}

// Without any allowed range, the server does not otherwise resolve private names.
func TestTrustedAccountLearnsTheRangeOfAPrivateName(t *testing.T) {
	t.Parallel()
	names := harnesstest.NameServer(t)
	strict, err := transport.New(transport.Options{Resolver: names.Addr()})
	must.NoError(t, err)
	t.Cleanup(strict.Close)
	s := startServer(t, Options{}, func(o *engine.Options) { o.Transport = strict })
	s.names = names
	s.setName("app", "A", "172.18.0.3")
	s.setName("metadata", "A", "169.254.169.254")
	key := s.trustedKey()
	s.do("POST", "/v1/send", key, `{"target":"http://app:3000"}`).refused(400, "172.18.0.3", "--egress-allow 172.16.0.0/12")
	s.do("POST", "/v1/send", key, `{"target":"http://unknown:3000"}`).refused(400, "is a private name")
	if a := s.do("POST", "/v1/send", key, `{"target":"http://metadata/"}`); a.status != 400 || strings.Contains(a.body, "--egress-allow") {
		t.Errorf("a link-local name: %d %s", a.status, a.body)
	}
	if a := s.do("POST", "/v1/send", s.account(), `{"target":"http://169.254.1.1/"}`); a.status != 400 || strings.Contains(a.body, "--") {
		t.Errorf("a link-local address of an untrusted account: %d %s", a.status, a.body)
	}
	if a := s.do("POST", "/v1/send", s.account(), `{"target":"http://app:3000"}`); a.status != 400 || strings.Contains(a.body, "172.") {
		t.Errorf("an untrusted account: %d %s", a.status, a.body)
	}
}
