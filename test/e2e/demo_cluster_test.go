package e2e

import (
	"errors"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestClusterDemoLosesNothingAndCleansUp(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	r := runProcess(t, []string{"TMPDIR=" + tmp}, "demo", "--cluster", "--once")
	if r.Status != exitOK || r.Stderr != "" {
		t.Fatalf("exit status %d:\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
	for _, want := range []string{
		`n\d is the leader; 400 sends a second`, `(?m)^2  (n\d) is killed   kill -9 \d+`, `n\d is the new leader\. Sends paused for `,
		`n\d has caught up`, `accepted ([0-9,]*[0-9]), arrived ([0-9,]*[0-9]),`, "Every accepted send was delivered",
	} {
		m := regexp.MustCompile(want).FindStringSubmatch(r.Stdout)
		if m == nil || len(m) == 3 && m[1] != m[2] {
			t.Errorf("%q: %q in\n%s", want, m, r.Stdout)
		}
	}
	if strings.Contains(r.Stdout, "\x1b") {
		t.Error("there are colours without a terminal")
	}
	checkEmpty(t, tmp)
}

func TestClusterDemoEndsItsProcessesOnInterrupt(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	demo := startProcess(t, []string{"TMPDIR=" + tmp}, nil, "demo", "--cluster")
	cmdtest.Eventually(t, "1  Normal operation", demo.Stdout.String)
	nodes := regexp.MustCompile(`(?m)^  n\d +(\d+) `).FindAllStringSubmatch(demo.Stdout.String(), -1)
	if len(nodes) != 3 {
		t.Fatalf("%d nodes in\n%s", len(nodes), demo.Stdout.String())
	}
	if err := demo.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := demo.Wait(cmdtest.Context(t)); err != nil {
		t.Fatal(err)
	}
	if demo.ExitCode() != exitFailed || demo.Stderr.String() != "harepost: demo: interrupted\n" {
		t.Errorf("exit status %d: %s", demo.ExitCode(), demo.Stderr.String())
	}
	for _, node := range nodes {
		pid, err := strconv.Atoi(node[1])
		if err != nil {
			t.Fatal(err)
		}
		if p, err := os.FindProcess(pid); err == nil && !errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone) {
			t.Errorf("node process %d is still running", pid)
		}
	}
	checkEmpty(t, tmp)
}
