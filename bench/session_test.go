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
