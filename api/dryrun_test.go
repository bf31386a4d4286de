package api

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/test/must"
)

// with returns the request with a further parameter and a further field, either of which may be empty. It
// returns none for a field of a batch, which has no top level for it.
func (r matrixRequest) with(query, field string) []matrixRequest {
	if query != "" && strings.Contains(r.target, "?") {
		r.target += "&" + query
	} else if query != "" {
		r.target += "?" + query
	}
	switch {
	case field == "":
	case r.body == "" || r.body == "{}":
		r.body = "{" + field + "}"
	case r.body[0] == '{':
		r.body = "{" + field + "," + r.body[1:]
	default:
		return nil
	}
	return []matrixRequest{r}
}

// dryRunsOf returns a request with each spelling of a dry run, in each place.
func dryRunsOf(r matrixRequest) (all []matrixRequest) {
	for _, name := range []string{"dry_run", "dryRun", "dry-run", "DRYRUN"} {
		all = slices.Concat(all, r.with(name+"=true", ""), r.with("", `"`+name+`":true`))
	}
	return slices.Concat(all, r.with("dry_run=false", `"dryRun":true`), r.with("dryRun=true", `"dry_run":false`))
}

func TestDryRunChangesNothingAtAnyRoute(t *testing.T) {
	t.Parallel()
	_, requests := readMatrix(t)
	synctest.Test(t, func(t *testing.T) {
		m := newMatrixRun(t, matrixRow{name: "full key", home: "shop"}, false)
		operator, _ := m.credential("admin token naming the shop")
		routes := &testServer{Server: m.server, t: t}
		time.Sleep(20 * time.Second) // past the messages' first retries, whose jitter can put them into any part of a second
		entries, tried := m.logEntries(), 0
		for _, r := range withMirror(requests) {
			flags, who := routes.routeOf(r).Flags, m.caller
			if r.method == "GET" || r.method == "HEAD" || r.method == "OPTIONS" || flags&(web.ForeignQuery|web.ForeignBody) != 0 {
				continue
			}
			if r.api() == "v1" {
				who = operator
			}
			if flags&web.DryRun != 0 { // a count takes some milliseconds, which must fit into the quiet half of a second
				time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(3 * time.Second / 2)))
				entries = m.logEntries()
			}
			jobs := m.call(operator, "GET", "/v1/jobs", "").body
			for _, v := range dryRunsOf(r) {
				a := m.call(who, v.method, m.fill(v.target, m.shop.ids), m.fill(v.body, m.shop.ids))
				isCounted, isRefused := a.status == 200, a.status/100 == 4 && strings.Contains(a.body, "has no dry run")
				if flags&web.DryRun != 0 && !isCounted || flags&web.DryRun == 0 && !isRefused {
					t.Errorf("%s %s: %d %.200s", v, v.body, a.status, a.body)
				}
				if strings.Contains(a.body, `"as_of"`) || strings.Contains(a.body, `"asOf"`) { // the log gets its barrier and its count
					entries = m.logEntries()
					must.Equal(t, "the jobs after "+v.String(), m.call(operator, "GET", "/v1/jobs", "").body, jobs)
				}
				must.Equal(t, "the log's entries after "+v.String()+" "+v.body, m.logEntries(), entries)
				tried++
			}
		}
		must.Equal(t, "more than 150 requests were tried", tried > 150, true)
	})
}

func TestDryRunInTheUsersOwnDataIsUntouched(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	target := startReceiver(t, 200)
	const body = `{"dry_run":true}`
	a := s.do("POST", "/v2/publish/"+target.url+"?dry_run=true", key, body)
	a.wantWarning(200, "")
	must.Equal(t, "the published body", target.next(t).body, body)
	s.do("POST", "/v1/send/batch?dry_run=false", key, `[{"target":"`+target.url+`","body":`+body+`}]`).want(202)
	must.Equal(t, "the batch's body", target.next(t).body, body)
	s.do("POST", "/api/v1/app/shop/msg/expunge-all-contents", key, `{"dryRun":false}`).want(202)
	s.do("POST", "/v1/queues?dry_run=true", key, `{"name":"a"}`).refused(400, "has no dry run")
	s.do("POST", "/v1/queues?dry_run=false", key, `{"name":"a","dry_run":false}`).wantWarning(201, "")
	s.do("DELETE", "/v1/dead-letters?all=true&dry-run=off", key, "").want(202)
	s.do("DELETE", "/v1/dead-letters?all=true", key, `{"dry_run":false,"label":"a"}`).refused(400, "request has a body")
}
