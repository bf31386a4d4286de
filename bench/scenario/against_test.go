package scenario

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/test/harnesstest"
)

func TestAgainstIsMeasuredDirectlyAfterTheEngine(t *testing.T) {
	other := &report.Program{Path: "old/harepost"}
	check := func(o bench.Options, want []string, rounds int) {
		t.Helper()
		o.Against = other
		s := &Throughput{Options: o}
		if err := bench.Prepare(s); err != nil {
			t.Error(err)
		}
		if !slices.Equal(s.Systems, want) || s.Rounds != rounds {
			t.Errorf("systems %q in %d rounds, want %q in %d", s.Systems, s.Rounds, want, rounds)
		}
	}
	check(bench.Options{}, []string{report.Forwarder, report.LogOnly, report.Engine, report.Against}, 4)
	check(bench.Options{Rounds: 3}, []string{report.Forwarder, report.LogOnly, report.Engine, report.Against}, 3)
	check(bench.Options{Systems: []string{report.Engine, report.Cluster}}, []string{report.Engine, report.Against, report.Cluster}, 4)
	check(bench.Options{Systems: []string{report.Against, report.Engine}, Basics: bench.Basics{Quick: true}}, []string{report.Against, report.Engine}, 2)
}

func TestAgainstStartErrorNamesProgram(t *testing.T) {
	harnesstest.Long(t)
	o := smallThroughput(t, report.Against, report.Engine)
	o.Against = &report.Program{Path: os.Args[0]}
	o.AgainstFlags = []string{"--no-such-flag"}
	_, err := bench.Measure(t.Context(), o)
	if err == nil || !strings.Contains(err.Error(), "against ("+os.Args[0]+")") || !strings.Contains(err.Error(), "no-such-flag") {
		t.Errorf("Measure returned %v, want the program and its output", err)
	}
}
