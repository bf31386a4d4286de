package main

import (
	"strings"
	"testing"
)

// A report may be published, so it has no keys in it.
func TestBenchCommandLineHasNoKeys(t *testing.T) {
	got := strings.Join(commandLine([]string{"bench", "--api-key", "hp_live_a", "--rounds", "1", "--api-key=hp_live_b"}), " ")
	if want := "harepost bench --api-key … --rounds 1 --api-key=…"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestBenchHelpShowsQuickDefaults(t *testing.T) {
	_, stdout, _ := runHere(t, "bench", "outage", "--help")
	if want := "Length of the outage. Default: 60s; with --quick 3s"; !strings.Contains(strings.Join(strings.Fields(stdout), " "), want) {
		t.Errorf("the help lacks %q:\n%s", want, stdout)
	}
}

func TestBenchHelpOnlyNamesExperiments(t *testing.T) {
	f := func(want bool, text string, args ...string) {
		t.Helper()
		if _, stdout, _ := runHere(t, args...); strings.Contains(stdout, text) != want {
			t.Errorf("%q has %q: want %v\n%s", args, text, want, stdout)
		}
	}
	f(true, "bench saas ", "bench", "--help")
	f(false, "bench tracing", "bench", "--help")
	f(true, " tracing,", "bench", "--help")
	f(true, "bench tracing ", "help", "all")
	f(true, "Usage: harepost bench tracing", "bench", "tracing", "--help")
	f(true, "tracing\t", "completion", "words", "--", "bench", "tr")
}
