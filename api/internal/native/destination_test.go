package native

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

func TestParseDestination(t *testing.T) {
	f := func(text string, want engine.DestinationRef) {
		t.Helper()
		if got, err := parseDestination(text); err != nil || got != want {
			t.Errorf("%q: %+v, %v, want %+v", text, got, err, want)
		}
	}
	f("a.example", engine.DestinationRef{Host: "a.example"})
	f("A.Example:8443", engine.DestinationRef{Host: "a.example", Port: 8443})
	f("https://a.example", engine.DestinationRef{Scheme: "https", Host: "a.example", Port: 443})
	f("http://a.example:8080/", engine.DestinationRef{Scheme: "http", Host: "a.example", Port: 8080})
	f("orders:81", engine.DestinationRef{Host: "orders", Port: 81}) // a trusted account's host
	f("10.0.0.1", engine.DestinationRef{Host: "10.0.0.1"})
	f("::1", engine.DestinationRef{Host: "::1"})
	f("[::1]:8080", engine.DestinationRef{Host: "::1", Port: 8080})
	f("flow:a b/ü", engine.DestinationRef{FlowKey: "a b/ü"})
	for _, text := range []string{
		"flow:", "flow: a", "ftp://a.example", "https://a.example/hook", "a.example:", "http://", "a..example", "10.0.0.256", ":8080",
	} {
		if got, err := parseDestination(text); err == nil {
			t.Errorf("%q was parsed as %+v", text, got)
		} else if !strings.Contains(err.Error(), "invalid host") {
			t.Errorf("%q: %v does not name the field", text, err)
		}
	}
}

func TestFailingEndpointWithoutStoredAttemptsHasNoLastError(t *testing.T) {
	since := time.Unix(1e9, 0)
	var v destinationJSON
	addReport(&web.Caller{}, &v, &fanout.EndpointReport{Health: fanout.Health{State: fanout.StateFailing, FailingSince: since}})
	if v.EndpointState != fanout.StateFailing || v.FailingSince == nil || !v.FailingSince.Equal(since) || v.LastError != nil {
		t.Errorf("the destination is %+v", v)
	}
}
