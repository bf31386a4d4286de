package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// fullStartScript runs in its own mount namespace. It copies the directory $1 to a small disk at
// $0, fills the disk, runs the remaining arguments, and copies the resulting directory to $1.after.
const fullStartScript = `mount -t tmpfs -o size=128m none "$0" && cp -r "$1" "$0/data" || exit 99
from="$1"; shift
cat /dev/zero > "$0/fill" 2> /dev/null
"$@"; status=$?
rm "$0/fill" && cp -r "$0/data" "$from.after" || exit 99
exit $status`

// A server started on a full disk logs the error without a stack trace and changes nothing.
// Accepted sends are intact once the disk has space.
func TestServeStartedOnFullDiskReportsIt(t *testing.T) {
	t.Parallel()
	harnesstest.NeedMounts(t)
	mount := t.TempDir()
	first := startServer(t, "--dev")
	key := first.devKey()
	ids := make([]string, 50)
	for i := range ids {
		ids[i] = first.send(key, cmdtest.RefusingURL())
	}
	first.Kill()

	full := newServer(t, "--dev", "--data-dir", filepath.Join(mount, "data"))
	full.Program = []string{"unshare", "-m", "sh", "-c", fullStartScript, mount, first.DataDir, harnesstest.Program(t)}
	full.launch()
	if status := full.wait(); status != exitFailed {
		t.Fatalf("exit status %d, want %d\n%s", status, exitFailed, full.logs())
	}
	if logs := full.logs(); !strings.Contains(logs, "the disk is full: free some space") || strings.Contains(logs, "goroutine ") {
		t.Errorf("the server logged:\n%s", logs)
	}

	second := startServer(t, "--dev", "--data-dir", first.DataDir+".after")
	for _, id := range ids {
		if code, text := second.request("GET", "/v1/deliveries/"+id, key, ""); code != 200 {
			t.Errorf("%s: %d %s", id, code, text)
		}
	}
}
