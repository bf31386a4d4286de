package api

import (
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// wantRestricted checks what the endpoint "erp" shows of its restriction.
func (s *shopFixture) wantRestricted(after string, want bool) {
	s.t.Helper()
	if got := s.do("GET", erpPath, s.key, "").want(200)["restricted"]; got != want {
		s.t.Errorf("after %s: restricted is %v, want %t", after, got, want)
	}
}

// attemptAtERP sends a message and returns the status and response of its first attempt.
func (s *shopFixture) attemptAtERP() string {
	s.t.Helper()
	id := s.createMessage(`"payload":{}`)
	var attempts []any
	eventually(s.t, "the message is attempted", func() bool {
		attempts = s.do("GET", shopPath+"/msg/"+id+"/endpoint/erp/attempt", s.key, "").want(200)["data"].([]any)
		return len(attempts) > 0
	})
	attempt := attempts[len(attempts)-1].(map[string]any)
	return attempt["statusText"].(string) + ": " + attempt["response"].(string)
}

// wantBlocked checks that the guard refuses an attempt, with advice but nothing about the network.
func (s *shopFixture) wantBlocked(reason string) {
	s.t.Helper()
	got := s.attemptAtERP()
	if !strings.HasPrefix(got, "fail") || !strings.Contains(got, reason) || strings.Contains(got, "trustUrl") ||
		strings.Contains(got, "--") || strings.Contains(got, "127.") {
		s.t.Errorf("the attempt is %q, want it blocked with %q", got, reason)
	}
}

func (s *shopFixture) wantDelivered() {
	s.t.Helper()
	if got := s.attemptAtERP(); !strings.HasPrefix(got, "success") {
		s.t.Errorf("the attempt is %q", got)
	}
}

// approveERP lifts the restriction of "erp" for the receiver's URL.
func (s *shopFixture) approveERP() {
	s.t.Helper()
	s.do("PATCH", erpPath, s.key, s.endpointBody(`"trustUrl":true`)).wantParts(200, `"restricted":false`)
}

// --egress-allow does not apply to an endpoint that a customer can steer.
func TestCustomerChangeRestrictsEndpoint(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	customer := s.customerToken("null")
	type change struct {
		method, path, body string
		status             int
	}
	s.do("PUT", erpPath+"/headers", s.key, `{"headers":{"X-A":"1","X-B":"1"}}`).want(204)
	for _, c := range []change{
		{"PUT", erpPath, s.endpointBody(`"uid":"erp"`), 200},
		{"PATCH", erpPath, `{"description":"new","metadata":{"a":"b"},"throttleRate":1000,"disabled":false}`, 200},
		{"PATCH", erpPath + "/headers", `{"headers":{"X-A":"1"}}`, 204},
		{"POST", erpPath + "/secret/rotate", ``, 204},
	} {
		s.do(c.method, c.path, customer, c.body).want(c.status)
		s.wantRestricted("the customer's "+c.method+" "+c.path+" "+c.body, false)
	}
	s.wantDelivered()

	for _, c := range []change{
		{"PATCH", erpPath, `{"url":"` + s.receiver.url + `?a"}`, 200},
		{"PATCH", erpPath, `{"url":"` + strings.Replace(s.receiver.url, "://", "://admin@", 1) + `"}`, 200},
		{"PATCH", erpPath + "/headers", `{"headers":{"X-A":"2"}}`, 204},
		{"PATCH", erpPath + "/headers", `{"headers":{"X-B":null}}`, 204},
		{"PUT", erpPath + "/headers", `{"headers":{"X-A":"2","X-Original-Url":"/admin"}}`, 204},
	} {
		s.approveERP()
		s.do(c.method, c.path, customer, c.body).want(c.status)
		s.wantRestricted("the customer's "+c.method+" "+c.path+" "+c.body, true)
	}
	s.wantBlocked("public address")
	if log := s.log.String(); !strings.Contains(log, "--portal-egress-allow 127.0.0.1/32") || !strings.Contains(log, "--trust-target") {
		t.Errorf("the log does not name the flags: %s", log)
	}
	for method, path := range map[string]string{"POST": shopPath + "/endpoint", "PUT": erpPath} {
		s.do("DELETE", erpPath, s.key, "").want(204)
		s.do(method, path, customer, s.endpointBody(`"uid":"erp","restricted":false`)).wantParts(201, `"restricted":true`)
	}
}

// Writing back an endpoint never lifts its restriction.
func TestOnlyExplicitRequestLiftsRestriction(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	customer := s.customerToken("null")
	setURL := func(token, suffix string) {
		s.do("PATCH", erpPath, token, `{"url":"`+s.receiver.url+suffix+`"}`).want(200)
	}
	unrestricted := s.do("GET", erpPath, s.key, "").body
	setURL(s.key, "/moved")
	s.wantRestricted("the company moved its own endpoint", false)

	setURL(customer, "/admin")
	read := s.do("GET", erpPath, s.key, "").body
	// Svix's libraries drop the fields that they do not know.
	byLibrary := strings.Replace(read, `"restricted":true,`, "", 1)
	for _, body := range []string{read, byLibrary, unrestricted} {
		for _, method := range []string{"PUT", "PATCH"} {
			setURL(customer, "/harmless")
			s.do(method, erpPath, s.key, body).wantParts(200, `"restricted":true`)
		}
	}
	setURL(s.key, "/admin?v=2")
	s.do("PATCH", erpPath, customer, s.endpointBody(`"trustUrl":true`)).wantInvalid("body.trustUrl")
	s.do("PATCH", erpPath, s.key, `{"trustUrl":true}`).wantInvalid("body.trustUrl")
	s.do("PATCH", erpPath, s.key, `{"restricted":false}`).wantParts(422, `"loc":["body","restricted"]`, "trustUrl")
	s.do("PATCH", erpPath, customer, `{"restricted":false}`).wantParts(422, "only the sender")
	s.wantBlocked("public address")

	s.approveERP()
	s.do("PATCH", erpPath, s.key, `{"restricted":false}`).want(200)
	s.wantDelivered()
	s.do("PUT", erpPath, s.key, s.do("GET", erpPath, s.key, "").body).wantParts(200, `"restricted":false`)
	s.do("PUT", erpPath, s.key, byLibrary).want(200)
	s.wantRestricted("another URL than the approved one was written back", true)

	copied := strings.Replace(read, `"uid":"erp"`, `"uid":"copy"`, 1)
	s.do("POST", shopPath+"/endpoint", s.key, copied).wantParts(201, `"restricted":true`)
}

// A PUT creates a missing endpoint, and a uid can pass to another endpoint.
func TestWriteBackStaysRestrictedAfterDeletionOrRenaming(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	body := s.endpointBody(`"uid":"erp"`)
	for i, interfere := range []func(all, customer string){
		func(all, customer string) { s.do("DELETE", all+"/erp", customer, "").want(204) },
		func(all, customer string) { s.do("PATCH", all+"/erp", customer, `{"uid":null}`).want(200) },
		func(all, customer string) {
			s.do("PATCH", all+"/erp", customer, `{"uid":"old"}`).want(200)
			s.do("PATCH", all+"/internal", customer, `{"uid":"erp"}`).want(200)
		},
	} {
		app := "app" + strconv.Itoa(i)
		all, customer := "/api/v1/app/"+app+"/endpoint", s.portalToken(s.key, app, `{"application":{"name":"a","uid":"`+app+`"}}`)
		s.do("POST", all, customer, body).want(201)
		s.do("PUT", all+"/internal", s.key, s.endpointBody(`"uid":"internal"`)).wantParts(201, `"restricted":false`)
		interfere(all, customer)
		s.do("PUT", "/api/v1/app/"+app, s.key, `{"name":"b","uid":"`+app+`"}`).want(200)
		if got := s.do("PUT", all+"/erp", s.key, body).body; !strings.Contains(got, `"restricted":true`) {
			t.Errorf("case %d: %s", i, got)
		}
		s.do("PUT", all+"/new", s.key, s.endpointBody(`"trustUrl":true`)).wantParts(201, `"restricted":false`)
	}
	customer, body := s.customerToken("null"), s.endpointBody(`"description":""`)
	byID := shopPath + "/endpoint/" + s.do("POST", shopPath+"/endpoint", customer, body).want(201)["id"].(string)
	s.do("DELETE", byID, customer, "").want(204)
	s.do("PUT", byID, s.key, body).wantParts(201, `"restricted":true`)
}

func TestImportedEndpointIsRestrictedUnlessTrusted(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const path = "/api/v1/import/app/shop/endpoint/ep_371bd409BBnY7ILwr4csxLstxKj"
	s.do("DELETE", erpPath, s.key, "").want(204)
	s.do("PUT", path, s.key, s.endpointBody(`"uid":"erp","restricted":false`)).want(201)
	s.wantBlocked("public address")
	s.do("PUT", path, s.key, s.endpointBody(`"uid":"erp","restricted":true,"trustUrl":true`)).want(200)
	s.wantDelivered()
	s.do("PUT", path, s.key, s.endpointBody(`"uid":"erp"`)).want(200)
	s.wantRestricted("an import with the same URL", true)
}

// No message is sent, so nothing connects to these ports.
func TestCustomerCannotChoosePortOfAnotherProtocol(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	customer := s.customerToken("null")
	for _, port := range []string{"22", "25", "587", "6667"} {
		body := `{"uid":"mail","url":"https://hooks.example:` + port + `"}`
		s.do("POST", shopPath+"/endpoint", customer, body).wantParts(422, `["body","url"]`, "port "+port)
		s.do("PUT", shopPath+"/endpoint/mail", customer, body).wantInvalid("body.url")
		s.do("PATCH", erpPath, customer, body).wantInvalid("body.url")
	}
	s.do("POST", shopPath+"/endpoint", customer, `{"url":"https://hooks.example:444"}`).want(201)
	const stored = `{"uid":"erp","url":"https://hooks.example:25"}`
	s.do("PUT", erpPath, s.key, stored).want(200)
	s.do("PUT", erpPath, customer, stored).want(200)
}

func TestNamesThatChangeAPathAreRefused(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const importedApp, importedEndpoint = "/api/v1/import/app/app_371bd409BBnY7ILwr4csxLstxKj", "/api/v1/import/app/shop/endpoint/ep_371bd409BBnY7ILwr4csxLstxKj"
	customer := s.customerToken("null")
	for _, name := range []string{".", "..", "..."} {
		uid := `"uid":"` + name + `"`
		app, endpoint := `{"name":"a",`+uid+`}`, s.endpointBody(uid)
		for _, c := range []struct{ method, path, token, body, field string }{
			{"POST", "/api/v1/app", s.key, app, "uid"},
			{"PUT", shopPath, s.key, app, "uid"},
			{"PATCH", shopPath, s.key, app, "uid"},
			{"PUT", importedApp, s.key, app, "uid"},
			{"POST", "/api/v1/auth/app-portal-access/" + name, s.key, `{"application":` + app + `}`, "uid"},
			{"POST", shopPath + "/endpoint", customer, endpoint, "uid"},
			{"PATCH", erpPath, customer, endpoint, "uid"},
			{"PUT", importedEndpoint, s.key, endpoint, "uid"},
			{"POST", "/api/v1/operational-webhook/endpoint", s.key, endpoint, "uid"},
			{"POST", "/api/v1/event-type", s.key, `{"description":"","name":"` + name + `"}`, "name"},
			{"PUT", "/api/v1/event-type/" + name, s.key, `{"description":""}`, "name"},
			{"POST", shopPath + "/msg", s.key, `{"payload":{},"eventType":"` + name + `"}`, "eventType"},
			{"POST", shopPath + "/msg", s.key, `{"payload":{},"eventType":"a","eventId":"` + name + `"}`, "eventId"},
		} {
			s.do(c.method, c.path, c.token, c.body).wantParts(422, `["body","`+c.field+`"]`, "dots")
		}
		s.do("POST", "/v1/domains", s.key, `{"domain":"`+name+`"}`).refused(400)
	}
	s.do("PATCH", erpPath, customer, `{"uid":"..a."}`).want(200)
}

func TestHeaderValuesAreHiddenFromCustomers(t *testing.T) {
	t.Parallel()
	s, path := startShop(t), erpPath+"/headers"
	const credentials = `"Cookie","Api-Key","X-Access-Token","X-Client-Secret","Authorization"`
	s.do("PUT", path, s.key, `{"headers":{`+strings.ReplaceAll(credentials, ",", `:"v",`)+`:"v","X-Team":"1"}}`).want(204)
	s.do("GET", path, s.key, "").wantParts(200, `"Cookie":"v"`, `"sensitive":["Authorization"]`)
	s.do("GET", path, s.customerToken("null"), "").wantParts(200, `{"headers":{"X-Team":"1"},"sensitive":[`+credentials+`]}`)
	readOnly := s.portalToken(s.key, "shop", `{"readOnly":true}`)
	s.do("GET", path, readOnly, "").wantParts(200, `{"headers":{},"sensitive":[`+credentials+`,"X-Team"]}`)
}

// A customer cannot send a hidden header elsewhere.
func TestHiddenHeadersAreNeitherMovedNorDroppedByAccident(t *testing.T) {
	t.Parallel()
	s, path := startShop(t), erpPath+"/headers"
	for name, customer := range map[string]string{
		"Authorization": s.customerToken("null"), "Cookie": s.customerToken("null"), "X-Team": s.customerToken(`["ManageEndpoint"]`),
	} {
		s.do("PUT", path, s.key, `{"headers":{"`+name+`":"v"}}`).want(204)
		s.do("PATCH", erpPath, s.key, s.endpointBody(`"description":""`)).want(200)
		s.do("PUT", path, customer, s.do("GET", path, customer, "").body).want(204)
		s.do("GET", path, s.key, "").wantParts(200, name)
		for _, url := range []string{s.receiver.url + "/mine", s.receiver.url + "?to=me", "https://mine.example"} {
			for _, method := range []string{"PUT", "PATCH"} {
				s.do(method, erpPath, customer, `{"uid":"erp","url":"`+url+`"}`).wantParts(422, `["body","url"]`, name)
			}
		}
		s.do("PUT", erpPath, customer, s.endpointBody(`"uid":"erp"`)).want(200)
		s.do("PATCH", path, customer, `{"deleteHeaders":["`+name+`"]}`).want(204)
		s.do("PATCH", erpPath, customer, `{"url":"https://mine.example"}`).want(200)
	}
}

func TestHiddenEventTypeGetsResponseOfMissingOne(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	customer := s.customerToken("null")
	responses := func() (all []string) {
		for _, c := range [][3]string{
			{"GET", "/api/v1/event-type?include_archived=true&limit=1"},
			{"GET", "/api/v1/event-type/beta"},
			{"POST", erpPath + "/send-test", `{"eventType":"beta"}`},
			{"POST", shopPath + "/endpoint", s.endpointBody(`"eventTypes":["beta"]`)},
			{"POST", shopPath + "/endpoint", s.endpointBody(`"eventTypes":["beta"],"uid":"erp"`)},
			{"PUT", erpPath, s.endpointBody(`"filterTypes":["beta","other"]`)},
			{"PATCH", erpPath, `{"eventTypes":["beta"]}`},
		} {
			r := s.do(c[0], c[1], customer, c[2])
			all = append(all, strconv.Itoa(r.status)+" "+r.body)
		}
		return all
	}
	missing := responses()
	s.do("POST", "/api/v1/event-type", s.key, `{"name":"beta","description":"","featureFlag":"beta"}`).want(201)
	must.Equal(t, "hidden", responses(), missing)

	flagged := s.portalToken(s.key, "shop", `{"featureFlags":["beta"]}`)
	subscribed := shopPath + "/endpoint/" + s.do("POST", shopPath+"/endpoint", flagged, s.endpointBody(`"eventTypes":["beta"]`)).want(201)["id"].(string)
	s.do("PUT", subscribed, customer, s.endpointBody(`"eventTypes":["beta"]`)).want(200)

	s.do("DELETE", "/api/v1/event-type/beta", s.key, "").want(204)
	must.Equal(t, "hidden and archived", responses(), missing)
}
