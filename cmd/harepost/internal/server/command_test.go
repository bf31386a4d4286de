package server

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
)

// A signal may come while the data directory is being recovered.
func TestSignalBeforeServingDrains(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 5 {
		var out, errs harness.Output
		sh := &terminal.Shell{Ctx: ctx, In: strings.NewReader(""), Out: &out, Err: &errs}
		status := run(sh, []string{"serve", "--dev", "--data-dir", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0"})
		if status != exit.OK || !strings.Contains(errs.String(), "everything accepted is on disk") {
			t.Fatalf("status %d\n%s", status, errs.String())
		}
	}
}

// A standalone server refuses the data directory of a cluster node.
func TestStandaloneServerRefusesNodeDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, datadir.Cluster), 0o700); err != nil {
		t.Fatal(err)
	}
	status, _, stderr := runHere(t, "serve", "--data-dir", dir, "--listen", "127.0.0.1:0")
	if status != exit.Failed || !strings.Contains(stderr, "harepost cluster detach") || !strings.Contains(stderr, "--node-id") {
		t.Errorf("status %d, stderr %q", status, stderr)
	}
}

func TestNodeWaitingForPeersExitsOnSIGTERM(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out, logs harness.Output
	done := make(chan int, 1)
	go func() {
		done <- run(&terminal.Shell{Ctx: ctx, In: strings.NewReader(""), Out: &out, Err: &logs}, []string{
			"serve", "--dev", "--node-id", "n1", "--cluster-addr", "127.0.0.1:0", "--bootstrap-expect", "3",
			"--join", ln.Addr().String(), "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
		})
	}()
	cmdtest.Eventually(t, "waiting for other nodes", logs.String)
	cancel()
	if status := <-done; status != exit.OK || !strings.Contains(logs.String(), "stopped by a signal while waiting") {
		t.Errorf("exit status %d\n%s", status, logs.String())
	}
}
