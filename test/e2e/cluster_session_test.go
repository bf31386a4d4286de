package e2e

import (
	"net/http"
	"net/http/cookiejar"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

func TestSessionWorksOnEveryNodeAfterRestart(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := retrying503(&http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}})
	do := func(want int, method, origin, path, body string) {
		t.Helper()
		resp, _, err := exchange(cmdtest.Context(t), browser, method, origin+path, "", body, "X-Harepost-Console: 1", "Origin: "+origin)
		must.NoError(t, err)
		if resp.StatusCode != want {
			t.Errorf("%s %s: status %d, want %d", method, origin+path, resp.StatusCode, want)
		}
	}
	do(200, "POST", c.follower().URL, "/v1/session", `{"key":"`+c.key+`"}`)
	c.Kill()
	c.start()
	for _, n := range c.nodes {
		do(200, "GET", n.URL, "/console", "")
		do(201, "POST", n.URL, "/v1/keys", "")
	}
	do(204, "DELETE", c.follower().URL, "/v1/session", "")
	do(401, "GET", c.leader().URL, "/v1/keys", "")
}
