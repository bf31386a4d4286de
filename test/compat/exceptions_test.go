package compat

import (
	"strings"
	"testing"
)

func TestExceptionsAcceptBreaks(t *testing.T) {
	exceptions, err := parseExceptions("# A comment.\n\nmetrics: sends_total # counted refused sends\ngo: p.Open: changed from func() to func(int) # never worked\n")
	if err != nil {
		t.Fatal(err)
	}
	sends := Break{"sends_total", "is gone"}
	other := Break{"retries_total", "is gone"}
	f := func(list string, breaks []Break, wants ...string) {
		t.Helper()
		message := judge(list, map[string][]Break{"1.0.0": breaks}, exceptions)
		if len(wants) == 0 && message != "" {
			t.Errorf("%s %v: %s", list, breaks, message)
		}
		for _, want := range wants {
			if !strings.Contains(message, want) {
				t.Errorf("%s %v: no %q in %q", list, breaks, want, message)
			}
		}
	}
	f("metrics", []Break{sends})
	f("go", []Break{{"p.Open: changed from func() to func(int)", "may not compile"}})
	f("api", nil)
	f("metrics", []Break{sends, other}, "metrics: retries_total", "is gone", "deprecated alias", exceptionsFile)
	f("api", []Break{sends}, "api: sends_total") // accepted of another list
	f("metrics", nil, exceptionsFile+":3 accepts a break that is not there")
	if message := judge("metrics", map[string][]Break{"1.0.0": {sends, other}}, exceptions); strings.Contains(message, "sends_total") {
		t.Errorf("an accepted break is reported: %s", message)
	}
}

func TestBreakNamesItsRelease(t *testing.T) {
	sends, retries := Break{"sends_total", "is gone"}, Break{"retries_total", "is gone"}
	exceptions := []exception{{1, "metrics", sends.Item}}
	if message := judge("metrics", map[string][]Break{"1.0.0": {sends}, "1.1.0": nil}, exceptions); message != "" {
		t.Errorf("an exception that only the older release needs: %s", message)
	}
	message := judge("metrics", map[string][]Break{"1.0.0": {sends}, "1.1.0": {sends, retries}}, exceptions)
	if !strings.Contains(message, "release 1.1.0:\n  metrics: retries_total") || strings.Contains(message, "1.0.0") {
		t.Errorf("only release 1.1.0 is broken: %s", message)
	}
}

func TestExceptionsNeedAReason(t *testing.T) {
	for _, line := range []string{"metrics: sends_total", "metrics: sends_total #", "metrics: sends_total # ", "sends_total # wrong"} {
		if exceptions, err := parseExceptions("\n" + line); err == nil || !strings.Contains(err.Error(), exceptionsFile+":2") {
			t.Errorf("%q: %v, %v", line, exceptions, err)
		}
	}
}
