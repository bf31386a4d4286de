package api

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// shortMatrix has the credentials that are tried with -short.
var shortMatrix = []string{
	"none", "full key", "support key, no payloads", "read key", "send key", "stranger's key",
	"admin token naming the shop", "operator's read token", "operator's read token naming the shop",
	"portal, read-only", "sibling's portal token", "poll token",
}

// Each credential does and sees only what its row says, and a refused request writes nothing. Every credential tries
// every request, each on a server of its own. The expectations are in matrixFile.
func TestPermissionMatrix(t *testing.T) {
	t.Parallel()
	rows, requests := readMatrix(t)
	requests = withMirror(requests)
	slices.SortStableFunc(requests, func(a, b matrixRequest) int { return cmp.Compare(a.rank(), b.rank()) })
	for _, row := range rows {
		if testing.Short() && !slices.Contains(shortMatrix, row.name) {
			continue
		}
		run := func(name string, inSession bool) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { newMatrixRun(t, row, inSession).tryAll(requests) })
			})
		}
		run(row.name, false)
		if row.hasSessions() && !testing.Short() {
			run("session of "+row.name, true)
		}
	}
}

// hasSessions reports whether the credential can sign in to the console, or could before it ended.
func (row matrixRow) hasSessions() bool {
	ended := strings.HasPrefix(row.name, "expired") || strings.HasPrefix(row.name, "revoked")
	return slices.Contains(row.may, "session") || ended && !strings.Contains(row.name, "JWT") && !strings.Contains(row.name, "portal") && !strings.Contains(row.name, "poll")
}

// rank orders requests so that none deletes an object that a later one needs.
func (r matrixRequest) rank() int {
	switch {
	case r.method != "DELETE" && !strings.Contains(r.target, "expunge"):
		return 0
	case r.target == "/v1/accounts/{account}":
		return 200
	}
	return 100 - strings.Count(r.target, "/")
}

// isOnlyRecorded reports whether the request changes nothing but the audit trail, or the fence of exports.
func (r matrixRequest) isOnlyRecorded() bool {
	return r.group == "backup" || strings.HasPrefix(r.target, exportRoute) || strings.Contains(r.target, "-access/") || strings.HasSuffix(r.target, "/dashboard")
}

// changesData reports whether the request is meant to change the server's data.
func (r matrixRequest) changesData() bool {
	return (r.method != "GET" || r.group == "poll") && r.group != "backup" && r.target != "/v1/session" && !strings.HasSuffix(r.target, "/auth/logout") &&
		!strings.HasSuffix(r.target, "/simulate") && !r.isOnlyRecorded() && !isInbox(r.target)
}

// A matrixRun tries the requests with one credential.
type matrixRun struct {
	*matrixWorld
	row    matrixRow
	caller caller
	home   *tenant
	seen   map[string]bool // classes of markers
}

func newMatrixRun(t *testing.T, row matrixRow, inSession bool) *matrixRun {
	w := newMatrixWorld(t)
	m := &matrixRun{matrixWorld: w, row: row, seen: map[string]bool{}}
	m.home = map[string]*tenant{"shop": w.shop, "sibling": w.sibling, "inbox": w.inbox, "neighbor": w.neighbor, "stranger": w.stranger, "operator": {}}[row.home]
	var end func()
	m.caller, end = w.credential(row.name)
	if inSession {
		cookie := w.call(caller{}, "POST", "/v1/session", signInBody(m.caller.token)).cookie()
		m.caller.cookie = cookie.Name + "=" + cookie.Value
		m.row.apis = slices.DeleteFunc(slices.Clone(row.apis), func(api string) bool { return api != "v1" })
	}
	if end != nil { // the server may remember a credential that has worked
		works := func(path string) bool { return w.call(m.caller, "GET", m.fill(path, w.shop.ids), "").want2xx() }
		if !slices.ContainsFunc([]string{"/v1/session", "/api/v1/app/{app}/poller/{poller}"}, works) {
			t.Fatal("the credential does not work before its end")
		}
		end()
	}
	// Jobs and maintenance write early in each second, so its second half is quiet.
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second / 2)))
	return m
}

// tryAll first makes the requests that must change nothing, and then the others.
func (m *matrixRun) tryAll(requests []matrixRequest) {
	if slices.Contains(m.row.apis, "v1") && slices.Contains(m.row.apis, "api") { // each change works only once, so the key's session tries the mirror
		requests = slices.DeleteFunc(slices.Clone(requests), matrixRequest.isMirrored)
	}
	entries := m.logEntries()
	checkLog := func(after string) {
		if now := m.logEntries(); now != entries {
			m.t.Errorf("%s wrote to the log", after)
			entries = now
		}
	}
	var changes []matrixRequest
	for _, r := range requests {
		switch {
		case !m.row.allows(r):
			m.try(r, m.shop.ids, 401, 403)
		case m.isForeign(r) && r.method != "PUT":
			m.tryForeign(r)
		case r.changesData() || r.isOnlyRecorded():
			changes = append(changes, r)
			continue
		default:
			m.try(r, m.shop.ids)
		}
		checkLog(r.String())
	}
	time.Sleep(time.Second / 4)
	checkLog("one of the refusals and reads, after a delay,")

	before := m.readShop(requests)
	for _, r := range changes {
		if m.isForeign(r) { // a PUT creates an object of that name in the caller's home, or fails
			m.tryMixed(r, func(ids map[string]string) { m.try(r, ids, 200, 201, 204, 404, 422) })
		} else {
			m.try(r, m.shop.ids)
		}
	}
	for request, after := range m.readShop(requests) {
		if after != before[request] {
			m.t.Errorf("the shop's response to %s has changed:\n from %s\n   to %s", request, before[request], after)
		}
	}
	for _, class := range m.row.sees {
		if !m.seen[class] && m.caller.cookie == "" {
			m.t.Errorf("no response has a marker of the class %q", class)
		}
	}
}

var placeholder = regexp.MustCompile(`\{[a-z-]+\}`)

// objects returns the placeholders of the shop's objects that are not also in the caller's home.
func (m *matrixRun) objects(r matrixRequest) []string {
	return slices.DeleteFunc(placeholder.FindAllString(r.target+r.body, -1), func(name string) bool {
		return m.shop.ids[name] == m.home.ids[name] || r.group == "public" || r.group == "inspect" || r.group == "operate"
	})
}

func (m *matrixRun) isForeign(r matrixRequest) bool { return len(m.objects(r)) > 0 }

// tryMixed calls try for each mix of the shop's objects with the caller's own, such as the
// shop's endpoint in the caller's application.
func (m *matrixRun) tryMixed(r matrixRequest, try func(ids map[string]string)) {
	names := m.objects(r)
	for own := range 1<<len(names) - 1 {
		ids := maps.Clone(m.shop.ids)
		for i, name := range names {
			if own>>i&1 != 0 {
				ids[name] = cmp.Or(m.home.ids[name], ids[name])
			}
		}
		try(ids)
	}
}

// tryForeign checks that the shop's objects look like objects that do not exist.
func (m *matrixRun) tryForeign(r matrixRequest) {
	m.tryMixed(r, func(ids map[string]string) {
		got := m.try(r, ids, 404).body
		for _, name := range m.objects(r) {
			if id := ids[name]; id == m.shop.ids[name] {
				ids[name] = unknownID(id)
				got = strings.ReplaceAll(got, id, ids[name])
			}
		}
		if want := m.try(r, ids, 404).body; got != want {
			m.t.Errorf("%s reveals that the object exists:\n got %s\nwant %s", r, got, want)
		}
	})
}

// unknownID returns a well-formed id that names nothing. It changes a digit of the id's time.
func unknownID(id string) string {
	i, digit := strings.IndexByte(id, '_')+4, "0"
	if id[i] == '0' {
		digit = "1"
	}
	return id[:i] + digit + id[i+1:]
}

// readShop returns what the shop's own credential reads, if the caller must not change that.
func (m *matrixRun) readShop(requests []matrixRequest) map[string]string {
	if m.home == m.shop || slices.Contains(m.row.may, "operate") {
		return nil
	}
	owner := caller{token: m.shop.key}
	if m.home == m.sibling || m.home == m.inbox {
		owner.token = m.portal(m.shop, m.shop.key, `{}`)
	}
	bodies := map[string]string{}
	for _, r := range requests {
		if r.method == "GET" && r.group != "public" && !r.changesData() && !strings.HasSuffix(r.target, "export?include=payload") {
			bodies[r.String()] = m.call(owner, r.method, m.fill(r.target, m.shop.ids), "").body
		}
	}
	return bodies
}

func (m *matrixRun) fill(text string, ids map[string]string) string {
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		if name == "{token}" {
			return m.caller.token
		}
		return ids[name]
	})
}

// allowedRefusals are the statuses of requests that fail after their permission is checked. A child
// process would stop the bubble's clock, so this server runs no scripts.
var allowedRefusals = map[string]int{"/auth/logout": 501, "/transformation/simulate": 400, "/order/skip": 409}

// try makes a request, and checks its status and the markers in its response. Without statuses, it
// must succeed.
func (m *matrixRun) try(r matrixRequest, ids map[string]string, statuses ...int) *response {
	c := m.caller
	if r.api() != "v1" {
		c.account = ""
	}
	for suffix, status := range allowedRefusals {
		if len(statuses) == 0 && strings.HasSuffix(r.target, suffix) {
			statuses = []int{status}
		}
	}
	if isInbox(r.target) && r.method != "GET" {
		statuses = []int{401}
	}
	var headers []string
	if strings.HasPrefix(r.target, "/v2/schedules/") {
		headers = append(headers, "Upstash-Cron: @yearly")
	}
	a := m.call(c, r.method, m.fill(r.target, ids), m.fill(r.body, ids), headers...)
	if (a.status == 400 || a.status == 401) && c.account != "" && m.home == m.stranger {
		statuses = []int{a.status} // some routes refuse a key's account_id, and the others ignore it
	}
	if len(statuses) == 0 && !a.want2xx() {
		m.t.Errorf("%s: want success, got %d %.200s", r, a.status, a.body)
	} else if len(statuses) > 0 && !slices.Contains(statuses, a.status) {
		m.t.Errorf("%s: want one of %v, got %d %.200s", r, statuses, a.status, a.body)
	}
	if r.target != "/v1/backup" || !a.want2xx() {
		m.checkMarkers(r, fmt.Sprint(a.header)+a.body)
	}
	return a
}

// listOfAllAccounts matches the lists that may cover all accounts for an operator who names none.
var listOfAllAccounts = regexp.MustCompile(`^/v1/(search|deliveries|dead-letters|failures|destinations|audit|certificates|conditions|top/[a-z-]+)($|\?)`)

func (m *matrixRun) checkMarkers(r matrixRequest, response string) {
	for _, marker := range m.markers {
		if marker.owner == m.home && (m.home != m.shop || marker.class == "names" && r.group == "session") {
			continue // the caller's own data, or the name of the account that it has signed in to
		}
		isInURL := strings.HasSuffix(marker.place, " path") || marker.place == "a send's query"
		if m.row.home == "operator" && slices.Contains(m.row.may, "inspect") && listOfAllAccounts.MatchString(r.target) &&
			(marker.class == "app" || marker.class == "account" || isInURL && slices.Contains(m.row.may, "manage")) {
			continue // it could name each account; these lists still show no payload, and no secret but the URLs for the admin token
		}
		if slices.ContainsFunc(marker.spellings, func(s string) bool { return strings.Contains(response, s) }) {
			class := m.classOf(marker)
			m.seen[class] = true
			if !slices.Contains(m.row.sees, class) {
				m.t.Errorf("%s shows %s, of the class %q", r, marker.place, class)
			}
		}
	}
}
