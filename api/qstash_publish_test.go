package api

import (
	"strings"
	"testing"
)

// publish publishes a message and returns its id.
func (s *testServer) publish(key, destination, body string, headers ...string) string {
	s.t.Helper()
	return s.do("POST", "/v2/publish/"+destination, key, body, headers...).want(200)["messageId"].(string)
}

// deliveryOf returns a message as /v1 shows it, with its payload.
func (s *testServer) deliveryOf(key, messageID string) map[string]any {
	s.t.Helper()
	return s.do("GET", "/v1/deliveries/hr_"+strings.TrimPrefix(messageID, "msg_")+"?include=payload", key, "").want(200)
}

const inAnHour = "Upstash-Delay: 1h"

func TestPublishKeepsTheDestinationAsWrittenOnEveryNode(t *testing.T) {
	t.Parallel()
	const public = "https://example.com/hooks"
	leader, follower := startProxiedPair(t, public, public)
	key := leader.trustedKey()
	const host, token = "http://127.0.0.1:9999", "qstash_token="
	for written, want := range map[string]string{
		host:                       host,
		host + "/a//b/../%2F%20c/": host + "/a//b/../%2F%20c/",
		host + "/?a=%26&&consistency=x&u=http://b/&":   host + "/?a=%26&&consistency=x&u=http://b/&",
		host + "/?" + token + key:                      host + "/",
		host + "/?a=1&" + token + key + "&b=2":         host + "/?a=1&b=2",
		host + "/?qstash%5Ftoken=" + key + "&b=2":      host + "/?b=2",
		"http:/127.0.0.1:9999/merged":                  host + "/merged",
		"http%3A%2F%2F127.0.0.1%3A9999%2F%3Fa%3D1?b=2": host + "/?a=1&b=2",
	} {
		for s, prefix := range map[*testServer]string{leader: "", follower: "/hooks"} {
			bearer := key
			if strings.Contains(written, key) {
				bearer = "of-another-service"
			}
			got := s.raw(rawRequest("POST", prefix+"/v2/publish/"+written, "{}", "Authorization: Bearer "+bearer, inAnHour))
			_, id, _ := strings.Cut(strings.TrimSuffix(got, `"}`), `{"messageId":"`)
			if id == "" {
				t.Fatalf("%s: %s", written, got)
			}
			if target := leader.deliveryOf(key, id)["target"]; target != want {
				t.Errorf("%s: the target is %s, want %s", written, target, want)
			}
		}
	}
}

func TestQStashTokenIsAnAPIKeyAndIsNeverShown(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const path = "/v2/publish/http://127.0.0.1:9999/"
	for _, token := range []string{"", key + "x", adminToken} {
		s.do("POST", path, token, "").refused(401, "QSTASH_TOKEN")
	}
	s.do("POST", path+"?qstash_token=wrong", key, "").refused(401)
	s.do("POST", path+"?qstash_token="+key, "", strings.Repeat("x", 100_000), inAnHour).want(200)
	for _, a := range []*response{
		s.do("POST", path+"?a=1?qstash_token="+key, key, ""),
		s.do("POST", path+"&qstash_token="+key, key, ""),
		s.do("POST", "/v2/publish/no/url?qstash_token="+key, "", ""),
		s.do("POST", "/v2/publish/http://a..b/?qstash_token="+key, "", ""),
	} {
		if fields(t, a.what, a.refused(400, "destination"), "error"); strings.Contains(a.body, key[:20]) {
			t.Errorf("the error has the token: %s", a.body)
		}
	}
	if strings.Contains(s.log.String()+s.do("GET", "/metrics", "", "").body, key) {
		t.Error("the log or the metrics have the token")
	}
}
