package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestServeOnAUnixSocket(t *testing.T) {
	t.Parallel()
	path := filepath.Join(cmdtest.SocketDir(t), "api.sock")
	s := startServer(t, "--dev", "--unix-socket", path)
	info, err := os.Lstat(path)
	if err != nil || info.Mode() != fs.ModeSocket|0o660 {
		t.Errorf("%v, %v; want a socket of mode 0660", info, err)
	}
	overTCP, overSocket := newUser(t, s.URL, s.devKey()), newUser(t, "unix://"+path, s.devKey())
	overSocket.prints("DOMAIN", exitOK, "domains", "list")
	overTCP.prints("DOMAIN", exitOK, "domains", "list")

	second := runProcess(t, nil, "serve", "--data-dir", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0", "--unix-socket", path)
	if second.Status != exitFailed || !strings.Contains(second.Stderr, "another server is listening on") {
		t.Errorf("a second server on the socket: status %d\n%s", second.Status, second.Stderr)
	}
	overSocket.run(exitOK, "domains", "list")

	s.Kill()
	if _, err := os.Lstat(path); err != nil {
		t.Fatalf("a killed server removed its socket: %v", err)
	}
	overSocket.prints("no response from unix://", exitTemporary, "domains", "list")
	only := startServer(t, "--dev", "--unix-socket", path, "--listen", "", "--data-dir", s.DataDir)
	if only.URL != "unix://"+path {
		t.Errorf("the server logged the URL %s", only.URL)
	}
	overSocket.run(exitOK, "domains", "list")
	only.stop()
	if _, err := os.Lstat(path); !os.IsNotExist(err) {
		t.Errorf("the socket was not removed: %v", err)
	}
}
