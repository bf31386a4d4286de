package e2e

import (
	"encoding/base64"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// fullDiskScript mounts a 7 MiB disk at $0 and executes "$@". It runs in its own mount namespace.
const fullDiskScript = `mount -t tmpfs -o size=7m none "$0" && exec "$@"`

// On a full disk sends are refused and the server keeps running. If a single send exceeds the space
// left in the last log segment, the process exits with the status for storage failures.
func TestServeReportsFullDisk(t *testing.T) {
	t.Parallel()
	harnesstest.NeedMounts(t)
	mount := t.TempDir()
	s := newServer(t, "--dev", "--data-dir", filepath.Join(mount, "data"))
	s.Program = []string{"unshare", "-m", "sh", "-c", fullDiskScript, mount, harnesstest.Program(t)}
	s.start()
	key := s.devKey()

	// Random text, so that compression frees no space.
	random := rand.NewChaCha8([32]byte{1})
	payload := make([]byte, 600<<10)
	accepted := 0
	// Keep sending after the first refusal: the server checks the disk once a second.
	until(t, "the disk is full", func() (bool, string) {
		random.Read(payload)
		body := sendBody(cmdtest.RefusingURL(), `"body":"`+base64.StdEncoding.EncodeToString(payload)+`"`)
		switch status, text := s.request(http.MethodPost, "/v1/send", key, body); status {
		case http.StatusAccepted:
			if accepted++; accepted > 12 {
				t.Fatalf("%d sends of 800 KiB were accepted on a disk of 7 MiB", accepted)
			}
		case 0:
			return true, "" // the server exited before responding
		case http.StatusServiceUnavailable:
		default:
			t.Fatalf("the send that found the disk full: %d %s", status, text)
		}
		return strings.Contains(s.logs(), "the disk is full"), s.logs()
	})
	t.Logf("%d were accepted before", accepted) // 0 if the server checked the disk first
	want := exitStorageFailed
	if status, _ := s.request(http.MethodGet, "/healthz", "", ""); status == http.StatusOK {
		want = 0
	}
	s.signal(syscall.SIGTERM)
	if status := s.wait(); status != want {
		t.Errorf("exit status %d, want %d\n%s", status, want, s.logs())
	}
	if !strings.Contains(s.logs(), "no space left on device") {
		t.Errorf("the reason is not logged:\n%s", s.logs())
	}
}
