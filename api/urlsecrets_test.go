package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// TestPermissionMatrix shows that no route reveals the secret of a URL.
const (
	secretURL = "http://127.0.0.1:9999/orders/x7Kq9ZpL2mN4vB6cR8tY1wAs?code=hush&page=2"
	shownURL  = "http://127.0.0.1:9999/orders/x7Kq***1wAs?code=***&page=2"
)

func TestFiltersFindOnlyWhatAKeyMaySeeOfAURL(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	support, _ := s.keyWith(key, `{"scope":"support"}`)
	s.publish(key, secretURL, "x", inAnHour)
	for _, c := range []struct {
		filter, text string
		isVisible    bool
	}{
		{"target", secretURL, true}, {"target", "http://127.0.0.1:9999/orders/x7Kq", true}, {"host", "127.0.0.1", true},
		{"target_contains", "/x7Kq9ZpL2mN4vB6cR8tY1wAs", true}, {"target_contains", "1wAs?code=hush", true},
		{"target", "http://127.0.0.1:9999/orders/x7Kq9", false}, {"target_contains", "Y1wAs?", false}, {"target_contains", "?code=h", false},
	} {
		for caller, want := range map[string]bool{key: true, support: c.isVisible} {
			must.Equal(t, c.text+" in a list", len(s.listed(caller, "/v1/deliveries?"+c.filter+"="+url.QueryEscape(c.text))) == 1, want)
			change := fmt.Sprintf(`{"filter":{%q:%q},"change":{"delay_ms":3600000}}`, c.filter, c.text)
			job := s.awaitJob(key, s.do("POST", "/v1/deliveries/change", caller, change).want(202)["job_id"].(string))
			must.Equal(t, c.text+" in a job", job["done"] == 1.0, want)
			if strings.Contains(c.text, "/") {
				must.Equal(t, c.text+" in a search", strings.Contains(s.kindsFound(caller, c.text, ""), "delivery"), want)
			}
		}
	}
	if jobs := s.do("GET", "/v1/jobs", support, "").body; strings.Contains(jobs, "9ZpL2mN4") || strings.Contains(jobs, "hush") {
		t.Errorf("the jobs' filters show a secret: %s", jobs)
	}
	for _, list := range []string{"/v1/deliveries?target=", "/v2/logs?url="} {
		s.do("GET", list+url.QueryEscape(shownURL), support, "").wantParts(200, "x7Kq***1wAs")
		s.do("GET", list+url.QueryEscape(shownURL), key, "").wantParts(200, "code=hush")
	}
}

func TestMaskedPathNamesTheURLThatIsShownSo(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	support, _ := s.keyWith(key, `{"scope":"support"}`)
	const host, masked = "/v1/destinations/http:%2F%2F127.0.0.1:9999", "?path=/orders/x7Kq***1wAs"
	s.sendOK(key, `{"target":"`+secretURL+`","delay_ms":3600000}`)
	s.do("POST", host+"/pause?path=/orders/x7Kq9ZpL2mN4vB6cR8tY1wAs", key, "").want(200)
	s.do("GET", host+masked, support, "").wantParts(200, `/orders/x7Kq***1wAs"`, `"paused":true`)
	s.do("POST", host+"/pause"+masked+"/other", key, "").wantParts(400, "give the whole path")
	s.do("POST", host+"/resume"+masked, key, "").wantParts(200, "x7Kq9ZpL2mN4vB6cR8tY1wAs", `"paused":false`)
}

func TestMaskedURLIsKeptIfWrittenBackAndOtherwiseRefused(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	reader, _ := s.keyWith(key, `{"scope":"read"}`)
	const send = `{"target":"` + secretURL + `","delay_ms":3600000,"callback":{"target":"` + secretURL + `"}}`
	s.do("POST", "/api/v1/app", key, `{"name":"Shop","uid":"shop"}`).want(201)
	s.do("PUT", shopPath+"/endpoint/erp", key, `{"url":"`+secretURL+`"}`).want(201)
	s.do("PUT", "/v1/schedules/daily", key, `{"cron":"@yearly","send":`+send+`}`).want(201)
	s.do("POST", "/v2/topics/all/endpoints", key, `{"endpoints":[{"name":"a","url":"`+secretURL+`"}]}`).want(200)
	s.do("POST", "/v2/schedules/"+secretURL, key, "", "Upstash-Cron: @yearly", "Upstash-Schedule-Id: old").want2xx()
	delivery := "/v1/deliveries/" + s.sendOK(key, send)
	portal := s.portalToken(key, "shop", `{"capabilities":["ManageEndpoint"]}`)

	for _, c := range []struct{ method, path, caller, body, object string }{
		{"PUT", shopPath + "/endpoint/erp", key, `{"url":"URL"}`, ""},
		{"PATCH", shopPath + "/endpoint/erp", portal, `{"url":"URL"}`, ""},
		{"PUT", "/v1/schedules/daily", key, `{"cron":"@yearly","send":{"target":"URL","callback":{"target":"URL"}}}`, ""},
		{"PATCH", "/v1/schedules/daily", key, `{"send_change":{"target":"URL"}}`, ""},
		{"PATCH", delivery, key, `{"target":"URL","delay_ms":60000}`, ""},
		{"POST", "/v2/topics/all/endpoints", key, `{"endpoints":[{"name":"a","url":"URL"}]}`, "/v2/topics/all"},
		{"POST", "/v2/schedules/URL", key, "", "/v2/schedules/old"},
	} {
		write := func(given string) *response {
			var headers []string
			if c.body == "" {
				headers = []string{"Upstash-Cron: @yearly", "Upstash-Schedule-Id: old"}
			}
			return s.do(c.method, strings.ReplaceAll(c.path, "URL", given), c.caller, strings.ReplaceAll(c.body, "URL", given), headers...)
		}
		if c.object == "" {
			c.object = c.path
		}
		s.do("GET", c.object, reader, "").wantParts(200, "x7Kq***1wAs?code=***")
		if got := write(shownURL); !got.want2xx() {
			t.Errorf("%s: %s", got.what, got.body)
		}
		if got := write(shownURL + "3"); got.status/100 != 4 || !strings.Contains(got.body, "in place of a secret") {
			t.Errorf("%s with another URL: %s", got.what, got.body)
		}
		if stored := s.do("GET", c.object, key, "").body; !strings.Contains(stored, "x7Kq9ZpL2mN4vB6cR8tY1wAs?code=hush") || strings.Contains(stored, "***") {
			t.Errorf("after %s %s: %s", c.method, c.path, stored)
		}
	}
	s.do("PUT", "/v1/schedules/daily", key, s.do("GET", "/v1/schedules/daily", reader, "").body).wantParts(200, "code=hush")

	s.do("POST", "/v1/send", key, `{"target":"`+shownURL+`"}`).wantParts(400, "in place of a secret")
	s.do("POST", "/v2/publish/"+shownURL, key, "").wantParts(400, "in place of a secret")
	s.do("PUT", "/api/v1/import/app/shop/endpoint/ep_3OgGTnK8BeMYEh0IQzi3GpktsrA", key, `{"url":"`+shownURL+`"}`).wantParts(422, "in place of a secret")
	s.sendOK(key, `{"target":"http://127.0.0.1:9999/a*b/%2A%2A%2A","delay_ms":3600000}`)
}
