package api

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/test/must"
)

const unknownField = "is not a known field"

// svixWrites calls check with a function that makes a request with one more member in its body. It
// does so for each request of the permission matrix, other than a GET, that the Svix dialect serves.
// Those that delete come last.
func svixWrites(t *testing.T, check func(m *matrixRun, r matrixRequest, with func(member string) *response)) {
	_, requests := readMatrix(t)
	requests = slices.DeleteFunc(withMirror(requests), func(r matrixRequest) bool {
		return r.method == "GET" || r.api() != "api" && !r.isMirrored()
	})
	rank := map[string]int{"DELETE": 1}
	slices.SortStableFunc(requests, func(a, b matrixRequest) int { return rank[a.method] - rank[b.method] })
	must.Equal(t, "there are more than 150 requests", len(requests) > 150, true)
	synctest.Test(t, func(t *testing.T) {
		m := newMatrixRun(t, matrixRow{name: "full key", home: "shop"}, false)
		for _, r := range requests {
			check(m, r, func(member string) *response {
				body := "{" + member + "}"
				if len(r.body) > len("{}") {
					body = strings.TrimSuffix(r.body, "}") + "," + member + "}"
				}
				return m.call(m.caller, r.method, m.fill(r.target, m.shop.ids), m.fill(body, m.shop.ids))
			})
		}
	})
}

func TestUnknownFieldChangesNothingAtAnySvixRoute(t *testing.T) {
	t.Parallel()
	svixWrites(t, func(m *matrixRun, r matrixRequest, with func(string) *response) {
		entries := m.logEntries()
		with(`"surplus":1`).wantParts(422, `"loc":["body","surplus"]`, unknownField)
		must.Equal(m.t, "the log's entries after "+r.String(), m.logEntries(), entries)
	})
}

func TestUnknownNullIsAcceptedAtAnySvixRoute(t *testing.T) {
	t.Parallel()
	svixWrites(t, func(m *matrixRun, r matrixRequest, with func(string) *response) {
		if a := with(`"surplus":null`); strings.Contains(a.body, "surplus") {
			m.t.Errorf("%s: %d %s", r, a.status, a.body)
		}
	})
}

// Each field gets a value that none may have, so the response may name it, but not as unknown.
func TestEveryFieldOfSvixsLibrariesIsKnown(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/svix-library-fields.txt")
	must.NoError(t, err)
	declared := map[string][]string{}
	for _, block := range strings.Split(string(text), "\n\n")[1:] {
		routes, names, _ := strings.Cut(block, "\n\t")
		for route := range strings.SplitSeq(routes, "\n") {
			declared[route] = strings.Fields(names)
		}
	}
	parameter := regexp.MustCompile(`\{\w+\}`)
	svixWrites(t, func(m *matrixRun, r matrixRequest, with func(string) *response) {
		if strings.HasPrefix(r.target, svix.MirrorRoot) {
			return
		}
		route := r.method + " " + parameter.ReplaceAllString((&testServer{Server: m.server, t: m.t}).routeOf(r).Path, "{}")
		for _, name := range declared[route] {
			member := `"` + name + `":0.5`
			if outer, inner, ok := strings.Cut(name, "."); ok {
				member = `"` + outer + `":{"` + inner + `":0.5}`
			}
			if a := with(member); a.status != 422 && !a.want2xx() || strings.Contains(a.body, unknownField) {
				m.t.Errorf("%s with %s: %d %s", route, name, a.status, a.body)
			}
		}
		delete(declared, route)
	})
	must.Equal(t, "the routes that were not tried", declared, map[string][]string{})
}

func TestUnknownSvixFieldIsNamedWithTheNearestOne(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	const url, message, access = `"url":"https://your-app.com/"`, `"eventType":"a","payload":{"own":1}`, "/api/v1/auth/app-portal-access/shop"
	for _, c := range []struct{ method, path, members, location, advice string }{
		{"POST", shopPath + "/endpoint", url + `,"event_types":["a"]`, "event_types", "eventTypes"},
		{"POST", shopPath + "/endpoint", url + `,"filter":{}`, "filter", "/filter"},
		{"POST", shopPath + "/endpoint", url + `,"tenant":"17"`, "tenant", "metadata is for your own data"},
		{"POST", shopPath + "/endpoint", url + `,"keyType":"ed25519"`, "keyType", "follows from the secret"},
		{"POST", shopPath + "/msg", message + `,"deliver_at":"2031-01-01T00:00:00Z"`, "deliver_at", "deliverAt"},
		{"POST", shopPath + "/msg", message + `,"headers":{"A":"b"}`, "headers", unknownField},
		{"POST", shopPath + "/msg", message + `,"id":"order-1"`, "id", "eventId"},
		{"POST", shopPath + "/msg", message + `,"data":{}`, "data", "another name for payload"},
		{"POST", shopPath + "/msg", message + `,"application":{"name":"a","udi":"shop"}`, "application.udi", "application.uid"},
		{"POST", access, `"read_only":true`, "read_only", "readOnly"},
		{"POST", "/api/v1/app", `"name":"a","provider":"stripe"`, "provider", unknownField},
		{"POST", "/api/v1/inbox", `"uid":"a","provider":"github",` + url, "url", "forwardTo"},
		{"POST", "/api/v1/inbox", `"uid":"a","rules":{"check":"none","respondBody":"a"}`, "rules.respondBody", "rules.responseBody"},
		{"POST", "/ingest/api/v1/source", `"name":"a","type":"github","config":{"secrets":"s"}`, "config.secrets", "config.secret"},
		{"POST", shopPath + "/destination", `"type":"pollingEndpoint","config":{"url":"a"}`, "config.url", unknownField},
		{"POST", erpPath + "/secret/rotate", `"keyType":"ed25519"`, "keyType", unknownField},
		{"POST", erpPath + "/filter/simulate", `"msgId":"a","payload":{}`, "payload", "beside msgId"},
		{"PUT", erpPath + "/oauth", `"tokenUrl":"https://your-app.com/","jwtParams":{"secret_idd":"a"}`, "jwtParams.secret_idd", "jwtParams.secretId"},
		{"PUT", erpPath + "/headers", `"headers":{},"sensitive":"Authorization"`, "sensitive", "must be a list"},
	} {
		a := s.do(c.method, c.path, s.key, "{"+c.members+"}")
		a.wantInvalid("body." + c.location)
		a.wantParts(422, c.advice)
	}
	for path, body := range map[string]string{
		shopPath + "/msg":                   `{` + message + `,"transformationsParams":{"own":1,"headers":{"A":"b"}}}`,
		shopPath + "/destination":           `{"type":"pollingEndpoint","config":{},"batchSize":100,"maxWaitSecs":5}`,
		access:                              `{"sessionId":"a"}`,
		"/api/v1/auth/app/shop/expire-all":  `{"sessionIds":["a"],"expiry":60}`,
		"/api/v1/event-type/import/openapi": `{"spec":{"webhooks":{"a":{"post":{}}}},"dry_run":true}`,
	} {
		if a := s.do("POST", path, s.key, body); !a.want2xx() {
			t.Errorf("%s: %d %s", a.what, a.status, a.body)
		}
	}
}
