package bench

import (
	"slices"
	"testing"

	"github.com/harepost/harepost/bench/report"
)

func TestAgainstFlagsReplaceEngineFlags(t *testing.T) {
	o := Options{Engine: []string{"harepost"}, Basics: Basics{EngineFlags: []string{"--new"}}, Against: &report.Program{Path: "old/harepost"}}
	check := func(own []string, want ...string) {
		t.Helper()
		o.AgainstFlags = own
		if got := o.For(report.Against); !slices.Equal(got.Engine, []string{"old/harepost"}) || !slices.Equal(got.EngineFlags, want) {
			t.Errorf("with --against-flag %q: %q serve %q, want the flags %q", own, got.Engine, got.EngineFlags, want)
		}
	}
	check(nil, "--new")
	check([]string{"--old", "--older"}, "--old", "--older")
	check([]string{""})
	if !slices.Equal(o.EngineFlags, []string{"--new"}) {
		t.Errorf("the engine's flags became %q", o.EngineFlags)
	}
}

func TestNoSystemIsFavouredByTheOrder(t *testing.T) {
	f := func(plans string, want ...string) {
		t.Helper()
		for i, want := range want {
			if got := string(inOrder([]byte(plans), i+1)); got != want {
				t.Errorf("round %d of %s has the order %s, want %s", i+1, plans, got, want)
			}
		}
	}
	f("A", "A", "A", "A")
	f("AB", "AB", "BA", "BA", "AB", "AB")
	f("ABC", "ABC", "CBA", "ACB", "BCA", "ABC")
}

func TestMedian(t *testing.T) {
	check := func(want float64, values ...float64) {
		t.Helper()
		if got := Median(values); got != want {
			t.Errorf("median of %v is %g, want %g", values, got, want)
		}
	}
	check(0)
	check(2, 3, 1, 2)
	check(2.5, 4, 1)
}

func TestReceiverOnAllAddressesIsReachedByTheRouteToTheServer(t *testing.T) {
	for _, tc := range []struct{ system, listen, route, proxy, want string }{
		{report.Server, "0.0.0.0", "10.0.0.7", "", "10.0.0.7"},
		{report.Server, "0.0.0.0:9000", "10.0.0.7", "", "10.0.0.7:9000"},
		{report.Server, "[::]:9000", "fd00::7", "", "[fd00::7]:9000"},
		{report.Server, "0.0.0.0", "", "", "127.0.0.1"},
		{report.Server, "10.0.0.8", "10.0.0.7", "", "10.0.0.8"},
		{report.Server, "0.0.0.0:9000", "10.0.0.7", "https://hooks.example.com", "0.0.0.0:9000"},
		{report.Engine, "0.0.0.0", "10.0.0.7", "", "127.0.0.1"},
		{report.Engine, "", "10.0.0.7", "", ""},
	} {
		o := Options{ReceiverListen: tc.listen, routeAddress: tc.route, ReceiverURL: tc.proxy}
		if got := o.For(tc.system).ReceiverListen; got != tc.want {
			t.Errorf("%+v: it listens on %q", tc, got)
		}
	}
}
