package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
)

func TestCommandFailsOnFullDevice(t *testing.T) {
	t.Parallel()
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		harnesstest.Missing(t, "no full device: %v", err)
	}
	defer full.Close()
	s := startServer(t, "--dev")
	u := newUser(t, s.URL, s.devKey())
	f := func(args ...string) {
		t.Helper()
		var errs bytes.Buffer
		cmd := exec.CommandContext(t.Context(), harnesstest.Program(t), args...)
		cmd.Env = append(harness.Environment(), u.env...)
		cmd.Stdout, cmd.Stderr = full, &errs
		cmd.Run() // its error is the exit status
		if status := cmd.ProcessState.ExitCode(); status != exitFailed || !strings.Contains(errs.String(), "no space left on device") {
			t.Errorf("%q: status %d, want 1\n%s", args, status, errs.String())
		}
	}
	f("keys", "create")
	f("accounts", "create", "zz")
	f("deliveries", "list")
	s.stop()
	f("check", s.DataDir)
	f("serve", "--dev", "--data-dir", s.DataDir, "--listen", "127.0.0.1:0")
}
