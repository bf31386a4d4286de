package commands

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The server tells status from a scraper by this name.
func TestProbeNamesTheCommandLine(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.UserAgent()) }))
	defer s.Close()
	if _, body, err := probe(t.Context(), s.Client(), s.URL, maxHealthBytes); err != nil || !strings.HasPrefix(string(body), "harepost-cli/") {
		t.Errorf("%q, %v", body, err)
	}
}

func TestHealthDescribesNodeState(t *testing.T) {
	f := func(want, answer string) {
		t.Helper()
		var ready readiness
		_ = json.Unmarshal([]byte(answer), &ready)
		if got := ready.text(); got != want {
			t.Errorf("%s: %q, want %q", answer, got, want)
		}
	}
	f("ready", `{"status":"ready","accepting_sends":true}`)
	f("ready, but not accepting sends: full", `{"status":"ready","accepting_sends":false,"detail":"full"}`)
	f("ready: node n2, follower, leader n1", `{"status":"ready","accepting_sends":true,"node":{"node_id":"n2","role":"follower","leader_id":"n1"}}`)
	f("ready: node n1, leader, leader n1, but not accepting sends: full", `{"accepting_sends":false,"detail":"full","node":{"node_id":"n1","role":"leader","leader_id":"n1"}}`)
	f("ready\ndeliveries wait: no proxy", `{"accepting_sends":true,"outages":[{"cause":"proxy","detail":"no proxy"}]}`)
	f("ready", `{`)
}

func TestLocalURLFollowsListenAddress(t *testing.T) {
	for listen, want := range map[string]string{"[::]:81": "http://127.0.0.1:81", "192.0.2.7:81": "http://192.0.2.7:81", "none": "http://127.0.0.1:8080"} {
		got, err := localURL(func(name string) (string, bool) {
			if name != "HAREPOST_LISTEN" || listen == "none" {
				return "", false
			}
			return listen, true
		})
		if got != want || err != nil {
			t.Errorf("%s: %s, %v; want %s", listen, got, err, want)
		}
	}
}
