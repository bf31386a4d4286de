package offline

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/raftstore"
)

// TestClusterCerts creates certificates, adds one for a new node, and loads them all.
func TestClusterCerts(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	call := func(want int, args ...string) (out, errs string) {
		t.Helper()
		var o, e bytes.Buffer
		sh := &terminal.Shell{Ctx: t.Context(), In: strings.NewReader(""), Out: &o, Err: &e}
		if got := run(sh, append([]string{"cluster", "certs", "--out", dir}, args...)); got != want {
			t.Fatalf("status %d, want %d\n%s%s", got, want, o.String(), e.String())
		}
		return o.String(), e.String()
	}
	out, errs := call(exit.OK, "--node", "n1", "--node", "n2")
	if strings.Count(out, "\n") != 3 || !strings.Contains(out, filepath.Join(dir, "n2-key.pem")) {
		t.Errorf("stdout %q", out)
	}
	if !strings.Contains(errs, "ca-key.pem away from the nodes") {
		t.Errorf("stderr %q", errs)
	}
	if out, errs := call(exit.OK, "--node", "n3", "--host", "10.0.0.3", "--valid", "24h"); strings.Count(out, "\n") != 1 || errs != "" {
		t.Errorf("stdout %q, stderr %q", out, errs)
	}
	if _, errs := call(exit.Failed, "--node", "n1"); !strings.Contains(errs, "--force") {
		t.Errorf("existing node: stderr %q", errs)
	}
	call(exit.OK, "--node", "n1", "--force")
	call(exit.Usage, "--node", "N1")
	call(exit.Usage, "--node", "n4", "--valid", "-1h")
	call(exit.Usage)
	for _, id := range []string{"n1", "n2", "n3"} {
		c, err := raftstore.LoadClusterTLS(raftstore.ClusterTLSFiles{
			Cert: filepath.Join(dir, id+".pem"),
			Key:  filepath.Join(dir, id+"-key.pem"),
			CA:   filepath.Join(dir, "ca.pem"),
		}, nil)
		if err != nil || c.NodeID() != id {
			t.Errorf("%s: %v, %v", id, c, err)
		}
	}
}
