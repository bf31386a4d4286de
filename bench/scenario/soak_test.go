package scenario

import (
	"math"
	"os"
	"strings"
	"testing"
	"time"
)

func TestSlopeFitsLine(t *testing.T) {
	check := func(name string, want float64, value func(i int) float64, points int) {
		t.Helper()
		var v series
		for i := range points {
			v.add(time.Duration(i)*2*time.Second, value(i))
		}
		if got := v.slope(); math.Abs(got-want) > 1e-9 {
			t.Errorf("%s: a slope of %g, want %g", name, got, want)
		}
	}
	check("nothing", 0, nil, 0)
	check("a point", 0, func(int) float64 { return 7 }, 1)
	check("level", 0, func(int) float64 { return 7 }, 40)
	check("rising", 1.5, func(i int) float64 { return 100 + 3*float64(i) }, 40)
	check("a rise in the first quarter only", 0, func(i int) float64 { return float64(min(i, 10)) }, 40)
}

func TestDescriptorsAreCounted(t *testing.T) {
	v, err := countDescriptors(t.Context(), os.Getpid(), 0)
	if err != nil || v.max() < 3 || v.last() != v.max() {
		t.Errorf("%+v, %v; want one count of at least three", v, err)
	}
}

// Each group of 40 targets has all hosts and the full mix of behaviours.
func TestSoakTargetsAreMixed(t *testing.T) {
	hosts := make([]string, 40)
	for i := range hosts {
		hosts[i] = "http://127.1.0." + string(rune('a'+i)) + "/"
	}
	targets := mixTargets(hosts)
	if len(targets) != 40*20 {
		t.Fatalf("%d targets, want each of 40 hosts 20 times", len(targets))
	}
	for from := 0; from+40 <= len(targets); from += 40 {
		seen, healthy := map[string]bool{}, 0
		for _, target := range targets[from : from+40] {
			host, rest, _ := strings.Cut(target, "/b/")
			if rest == "" {
				healthy++
			}
			seen[strings.TrimSuffix(host, "/")] = true
		}
		if len(seen) != 40 || healthy != 28 {
			t.Errorf("from %d on: %d hosts and %d of 40 healthy, want 40 and 28", from, len(seen), healthy)
		}
	}
}
