package api

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/test/must"
)

// A route that may act in bulk needs one of the flags web.DryRun and web.Bulk, or must be named here.
var actsOnOneThing = regexp.MustCompile(`^DELETE .*/(` + strings.Join([]string{
	"session", "default-policy", "signature-format", "content", "filter", "oauth", "mtls", "signature-secret",
	`(keys|operator-tokens|credentials|domains|schedules|nodes|messages|dlq|event-type|consumer)/\{\w+\}`,
}, "|") + `)$|/(dlq/retry/\{id\}|redrive-dlq|(jobs|replays|background-task)/\{\w+\}/cancel)$`)

var bulkPath = regexp.MustCompile(`batch|bulk|-all|dlq|dead-letters|refused|import/openapi`)

func TestEveryBulkRouteSaysWhetherItHasADryRun(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{}, nil)
	for _, resource := range s.router.Resources {
		for _, r := range resource.Routes {
			name := r.Method + " " + r.Path
			startsJob := slices.ContainsFunc(r.Doc.Out, func(out web.Response) bool { return out.Schema == "Job" || out.Schema == "Task" })
			mayBeBulk := r.Method == "DELETE" || r.Method != "GET" && (startsJob || bulkPath.MatchString(r.Path))
			if mayBeBulk && r.Flags&(web.DryRun|web.Bulk) == 0 && !actsOnOneThing.MatchString(name) {
				t.Errorf("give %s the flag web.DryRun or web.Bulk, or add it to actsOnOneThing", name)
			}
		}
	}
}

// dryRunsOf returns a request with each spelling of a dry run, in each place.
func dryRunsOf(r matrixRequest) (all []matrixRequest) {
	with := func(query, field string) {
		v := r
		if query != "" && strings.Contains(v.target, "?") {
			v.target += "&" + query
		} else if query != "" {
			v.target += "?" + query
		}
		switch {
		case field == "":
		case v.body == "" || v.body == "{}":
			v.body = "{" + field + "}"
		case v.body[0] == '{':
			v.body = "{" + field + "," + v.body[1:]
		default: // a batch has no top level for it
			return
		}
		all = append(all, v)
	}
	for _, name := range []string{"dry_run", "dryRun", "dry-run", "DRYRUN"} {
		with(name+"=true", "")
		with("", `"`+name+`":true`)
	}
	with("dry_run=false", `"dryRun":true`)
	with("dryRun=true", `"dry_run":false`)
	return all
}

func TestDryRunChangesNothingAtAnyBulkRoute(t *testing.T) {
	t.Parallel()
	_, requests := readMatrix(t)
	synctest.Test(t, func(t *testing.T) {
		m := newMatrixRun(t, matrixRow{name: "full key", home: "shop"}, false)
		operator, _ := m.credential("admin token naming the shop")
		routes := &testServer{Server: m.server, t: t}
		entries, tried := m.logEntries(), 0
		for _, r := range withMirror(requests) {
			flags, who := routes.routeOf(r).Flags, m.caller
			if flags&(web.DryRun|web.Bulk) == 0 {
				continue
			}
			if r.api() == "v1" {
				who = operator
			}
			for _, v := range dryRunsOf(r) {
				a := m.call(who, v.method, m.fill(v.target, m.shop.ids), m.fill(v.body, m.shop.ids))
				isCounted, isRefused := a.status == 200, a.status == 400 && strings.Contains(a.body, "has no dry run")
				if flags&web.DryRun != 0 && !isCounted || flags&web.Bulk != 0 && !isRefused {
					t.Errorf("%s %s: %d %.200s", v, v.body, a.status, a.body)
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
	s.do("POST", "/v1/queues?dry_run=true", key, `{"name":"a"}`).wantWarning(201, "dry_run is ignored")
	s.do("DELETE", "/v1/dead-letters?all=true&dry-run=off", key, "").want(202)
	s.do("DELETE", "/v1/dead-letters?all=true", key, `{"dry_run":false,"label":"a"}`).refused(400, "request has a body")
}
