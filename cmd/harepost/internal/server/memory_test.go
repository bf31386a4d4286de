package server

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/internal/memory"
	"github.com/harepost/harepost/test/must"
)

// watchContainer starts a watcher in a container with that limit.
func watchContainer(t *testing.T, limit string, flags ...string) (cfg Config, limitFile string, logs *harness.Output) {
	root, logs := t.TempDir(), new(harness.Output)
	must.NoError(t, os.CopyFS(root, fstest.MapFS{
		"proc/self/cgroup":         {Data: []byte("0::/")},
		"proc/self/mountinfo":      {Data: []byte("1 1 0:1 / /sys/fs/cgroup rw - cgroup2 none rw")},
		"sys/fs/cgroup/memory.max": {Data: []byte(limit)},
	}))
	cfg, err := mustParseServe(t, append(flags, "--data-dir", "x", "--log-format", "text")...).Load(logs)
	must.NoError(t, err)
	t.Cleanup(watchMemory(&cfg, memory.FindCgroup(os.DirFS(root))).stop)
	return cfg, filepath.Join(root, "sys/fs/cgroup/memory.max"), logs
}

const gibibyte = "1073741824"

func TestMemorySettingsThatCannotFitAreNamed(t *testing.T) {
	defer func(before int64) { startGoBytes = before }(startGoBytes)
	for _, c := range []struct {
		limit, flags string
		goMiB        int64
		want         string // the only warning
	}{
		{"max", "--script-processes=64", 0, ""},
		{gibibyte, "", 0, ""},
		{gibibyte, "--backup-to=elsewhere", 900, ""},
		{gibibyte, "--script-processes=3", 0, ""},
		{gibibyte, "", 1024, "GOMEMLIMIT is above"},
		{gibibyte, "--script-processes=8", 0, "--script-processes does not fit"},
		{gibibyte, "--memory-budget-bytes=2GiB", 0, "--memory-budget-bytes is above the limit"},
		{gibibyte, "--duplicate-filter-bytes=1GiB", 0, "--duplicate-filter-bytes allow over"},
		{"max", "--memory-budget-bytes=512MiB", 0, ""},
		{"max", "--memory-budget-bytes=544MiB --backup-to=elsewhere", 0, ""},
		{"max", "--memory-budget-bytes=512MiB --backup-to=elsewhere", 0, "or set --script-processes=0"},
		{"max", "--memory-budget-bytes=400MiB", 0, "or set --script-processes=0"},
		{"max", "--memory-budget-bytes=400MiB --script-processes=0", 0, ""},
	} {
		t.Run(c.flags, func(t *testing.T) {
			if t.Setenv("GOMEMLIMIT", ""); c.goMiB > 0 {
				t.Setenv("GOMEMLIMIT", "set")
				before := startGoBytes
				t.Cleanup(func() { startGoBytes = before; debug.SetMemoryLimit(before) })
				startGoBytes = c.goMiB << 20
			}
			_, _, logs := watchContainer(t, c.limit, strings.Fields(c.flags)...)
			if text := logs.String(); strings.Count(text, "WARN") != min(len(c.want), 1) || !strings.Contains(text, c.want) {
				t.Errorf("%+v:\n%s", c, text)
			}
		})
	}
	if _, err := mustParseServe(t, "--data-dir", "x", "--memory-budget-bytes", "512").Load(nil); err == nil || !strings.Contains(err.Error(), "at least 128MiB") {
		t.Errorf("a budget without a unit: %v", err)
	}
}

func TestSmallBudgetLowersOnlyDefaults(t *testing.T) {
	bounds := func(c Config) []int64 {
		return []int64{c.MaxBodyBytes >> 20, c.MaxAccountBodyBytes >> 20, c.MaxPayloadBytes >> 20, c.MaxResponseBytes >> 20, c.DuplicateFilterBytes >> 20}
	}
	c, _, _ := watchContainer(t, gibibyte)
	must.Equal(t, "bounds in 1 GiB", bounds(c), []int64{128, 32, 128, 32, 128})
	c, _, _ = watchContainer(t, gibibyte, "--max-payload-bytes-in-flight=300MiB")
	must.Equal(t, "with a flag", bounds(c), []int64{128, 32, 300, 32, 128})
	c, _, _ = watchContainer(t, "4294967296")
	must.Equal(t, "in 4 GiB", bounds(c), []int64{256, 64, 256, 64, 256})
}

func TestServerNoticesAResizeWhileItRuns(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	synctest.Test(t, func(t *testing.T) {
		_, limitFile, logs := watchContainer(t, gibibyte)
		must.NoError(t, os.WriteFile(limitFile, []byte("3000000000"), 0o600))
		synctest.Sleep(memoryInterval)
		must.Equal(t, "Go's limit", debug.SetMemoryLimit(-1), 2_700_000_000)
		if text := logs.String(); !strings.Contains(text, "bytes=3000000000 from=/sys/fs/cgroup/memory.max") {
			t.Errorf("the log lacks the new budget:\n%s", text)
		}
	})
}
