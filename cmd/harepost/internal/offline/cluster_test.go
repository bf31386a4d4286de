package offline

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/raftstore"
)

// runOffline runs a command and returns its exit status and combined output.
func runOffline(t *testing.T, args ...string) (int, string) {
	t.Helper()
	var printed bytes.Buffer
	status := run(&terminal.Shell{Ctx: context.Background(), In: strings.NewReader(""), Out: &printed, Err: &printed}, args)
	return status, printed.String()
}

// An invalid directory or peers file is reported with advice and left unchanged.
func TestOfflineClusterCommandsRefuse(t *testing.T) {
	single := filepath.Join(t.TempDir(), "single")
	if err := os.Mkdir(single, 0o700); err != nil {
		t.Fatal(err)
	}
	founding := filepath.Join(t.TempDir(), "founding")
	if err := os.Mkdir(founding, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := raftstore.OpenIdentity(osfile.FS, founding, "n1"); err != nil {
		t.Fatal(err)
	}
	peers := filepath.Join(t.TempDir(), "peers.json")
	if err := os.WriteFile(peers, []byte("[]"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args   []string
		status int
		words  string
	}{
		{[]string{"detach", "--data-dir", single}, exit.Failed, "not the directory of a node of a cluster"},
		{[]string{"detach"}, exit.Usage, "--data-dir"},
		{[]string{"recover", "--data-dir", single, "--node-id", "n1"}, exit.Failed, "not the directory of a node of a cluster"},
		{[]string{"recover", "--data-dir", founding, "--node-id", "n2"}, exit.Failed, `belongs to node "n1"`},
		{[]string{"recover", "--data-dir", founding, "--node-id", "n1"}, exit.Failed, "its cluster has not been founded yet"},
		{[]string{"recover", "--data-dir", founding, "--node-id", "n1", "--peers", peers}, exit.Usage, "names no node"},
		{[]string{"recover", "--data-dir", founding, "--node-id", "n1", "--peers", peers + "x"}, exit.Usage, "no such file"},
	} {
		status, printed := runOffline(t, append([]string{"cluster"}, c.args...)...)
		if status != c.status || !strings.Contains(printed, c.words) {
			t.Errorf("cluster %s: status %d, output %q", strings.Join(c.args, " "), status, printed)
		}
	}
	lock, err := datadir.Lock(founding)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	for _, args := range [][]string{{"detach"}, {"recover", "--node-id", "n1"}} {
		status, printed := runOffline(t, append(append([]string{"cluster"}, args...), "--data-dir", founding)...)
		if status != exit.Failed || !strings.Contains(printed, "stop it first") {
			t.Errorf("with a running server: status %d, output %q", status, printed)
		}
	}
}
