package api

import "testing"

func TestStatsCoverAnAccountOrTheServer(t *testing.T) {
	t.Parallel()
	s, other := startWithoutBreakers(t)
	created := s.do("POST", "/v1/accounts", adminToken, `{"name":"a"}`).want(201)
	key, ofAccount := created["api_key"].(string), "?account_id="+created["account_id"].(string)
	origin, _ := createFailures(t, s, key)
	s.sendOK(other, later(origin, `,"idempotency_key":"k"`)) // with a key, it is counted before its 202
	for _, tt := range []struct {
		token, query, scope string
		accepted, pending   float64
	}{{key, "", "account", 9, 2}, {adminToken, ofAccount, "account", 9, 2}, {adminToken, "", "server", 10, 3}} {
		got := s.do("GET", "/v1/stats"+tt.query, tt.token, "").want(200)
		totals := got["totals"].(map[string]any)
		if got["scope"] != tt.scope || got["pending"] != tt.pending || (got["disk"] != nil) != (tt.scope == "server") ||
			got["warnings"] != nil || len(got["buckets"].([]any)) != 24 || totals["accepted"] != tt.accepted ||
			totals["delivered"] != 1.0 || totals["failed"] != 6.0 || totals["failed_attempts"] != 7.0 {
			t.Errorf("%+v: %v", tt, got)
		}
	}
	s.do("GET", "/v1/stats"+ofAccount, other, "").refused(401)
	s.do("GET", "/v1/stats", "", "").refused(401)
}

func TestStatsHaveThreePeriods(t *testing.T) {
	t.Parallel()
	s, key := startWithoutBreakers(t)
	createFailures(t, s, key)
	for _, tt := range []struct {
		period  string
		buckets int
		seconds float64
	}{{"hour", 60, 60}, {"day", 24, 3600}, {"week", 28, 21600}} {
		got := s.do("GET", "/v1/stats?period="+tt.period, key, "").want(200)
		if len(got["buckets"].([]any)) != tt.buckets || got["bucket_seconds"] != tt.seconds ||
			got["totals"].(map[string]any)["accepted"] != 9.0 || got["warnings"] != nil {
			t.Errorf("%+v: %v", tt, got)
		}
	}
	s.do("GET", "/v1/stats?period=month", key, "").wantParts(400, "period", "month", "hour, day or week")
}

func TestStatsOnAFollowerHaveTheLeadersViewOfTheCluster(t *testing.T) {
	t.Parallel()
	leader, follower, _, _ := startPair(t)
	cluster := follower.do("GET", "/v1/stats", adminToken, "").want(200)["cluster"].(map[string]any)
	if cluster["role"] != RoleLeader {
		t.Errorf("cluster: %v", cluster)
	}
	if got := follower.do("GET", "/v1/stats", leader.account(), "").want(200)["cluster"]; got != nil {
		t.Errorf("an account sees the cluster: %v", got)
	}
}

func TestRankingsAreCountedSinceTheSameTimeAsTheStats(t *testing.T) {
	t.Parallel()
	s, key := startWithoutBreakers(t)
	want := s.do("GET", "/v1/stats", key, "").want(200)["counted_since"]
	for _, path := range []string{"/v1/top/applications", "/v1/top/failing-endpoints", "/v1/top/failing-endpoints?all=true"} {
		if got := s.do("GET", path, key, "").want(200)["counted_since"]; got != want {
			t.Errorf("%s is counted since %v, want %v", path, got, want)
		}
	}
}
