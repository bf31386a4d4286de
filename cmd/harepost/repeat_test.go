package main

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

func TestFlagWithOneValueIsRefusedTwice(t *testing.T) {
	t.Parallel()
	for line, flag := range map[string]string{
		"send https://a.example -d order=7 -d status=paid":         "--data",
		"send https://a.example -dhush --data=":                    "--data",
		"--api-key hush send https://a.example --api-key other":    "--api-key",
		"send https://a.example --sign=false --sign":               "--sign",
		"schedules set s --skip-if-pending --no-skip-if-pending":   "--skip-if-pending",
		"messages send shop paid -d {} -d []":                      "--data",
		"serve --check --data-dir x --rate-limit 1 --rate-limit 2": "--rate-limit",
		"bench throughput --rounds 1 --rounds 2 --help":            "--rounds",
	} {
		status, _, stderr := runHere(t, strings.Fields(line)...)
		if status != exit.Usage || !strings.Contains(stderr, flag+": it takes one value") || strings.Contains(stderr, "hush") {
			t.Errorf("%s: status %d, %s", line, status, stderr)
		}
	}
}

func TestFlagMayRepeatItsValueOverrideASettingOrBeAList(t *testing.T) {
	t.Setenv("HAREPOST_RATE_LIMIT", "1")
	file := cmdtest.TempFile(t, "data-dir = other\nmax-labels = 1\n")
	c := parsedServe(t, append(strings.Fields("serve --dev --dev=true --data-dir x --data-dir=x --rate-limit 2 --max-labels 2 --join a:1 --join b:2 --config"), file)...)
	must.Equal(t, "the settings", []any{c.Dev, c.DataDir, c.MaxLabels, c.Join}, []any{true, "x", 2, []string{"a:1", "b:2"}})
}

func TestHarnessKnowsTheListsOfServe(t *testing.T) {
	t.Parallel()
	for _, f := range cmdline.ChildNamed(commandModel(t).Model.Node, "serve").Flags {
		must.Equal(t, f.Name+" in harness.ListFlags", slices.Contains(harness.ListFlags, "--"+f.Name), f.Target.Kind() == reflect.Slice)
	}
}

func TestArgumentThatIsNotUTF8IsRefused(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--data", "--idempotency-key"} {
		if status, _, stderr := runHere(t, "send", "https://a.example", flag, "M\xfcnchen"); status != exit.Usage || !strings.Contains(stderr, "not UTF-8") {
			t.Errorf("%s: status %d, %s", flag, status, stderr)
		}
	}
}
