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
