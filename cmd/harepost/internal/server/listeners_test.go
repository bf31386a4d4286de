package server

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestTLSHandshakeTimesOut(t *testing.T) {
	ca := cmdtest.NewAuthority(t)
	files := cmdtest.NewMountedSecret(t)
	text, key, _ := ca.Pair()
	files.Put(text, key)
	cert, err := openCertificate(files.Cert, files.Key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		began := time.Now()
		conn := newTLSConn(near, cert.config())
		const idle = time.Minute
		time.AfterFunc(idle, func() { _, _ = far.Write([]byte{0x16}) })
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			t.Error("a byte was read from a client that sent none")
		}
		if took := time.Since(began) - idle; took != handshakeTimeout {
			t.Errorf("the handshake timed out after %s, want %s", took, handshakeTimeout)
		}
	})
}

func TestPlainHTTPAtTheTLSPortGetsAResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() {
			defer near.Close()
			if n, err := newTLSConn(near, &tls.Config{}).Read(make([]byte, 1)); n > 0 || err == nil {
				t.Error("the plain request was passed on")
			}
		}()
		go func() { _, _ = io.WriteString(far, "GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n") }()
		if got, _ := io.ReadAll(far); !strings.HasPrefix(string(got), "HTTP/1.1 400 ") || !strings.Contains(string(got), "use https://") {
			t.Errorf("the response is %q", got)
		}
	})
}

// Only a socket on which no server listens is replaced.
func TestListenUnixReplacesStaleSocketOnly(t *testing.T) {
	dir := cmdtest.SocketDir(t)
	file := filepath.Join(dir, "file")
	cmdtest.WriteFile(t, file, []byte("years of work"))
	if _, err := listenUnix(file); err == nil || !strings.Contains(err.Error(), "is not a socket") {
		t.Errorf("a file: %v", err)
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != "years of work" {
		t.Errorf("the file is now %q, %v", text, err)
	}
	link := filepath.Join(dir, "link")
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	if _, err := listenUnix(link); err == nil {
		t.Error("a symbolic link was replaced")
	}
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(dir, "stale")})
	if err != nil {
		t.Fatal(err)
	}
	stale.SetUnlinkOnClose(false)
	stale.Close()
	ln, err := listenUnix(filepath.Join(dir, "stale"))
	if err != nil {
		t.Fatal(err)
	}
	ln.Close()
}
