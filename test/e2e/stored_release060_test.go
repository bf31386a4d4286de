package e2e

import (
	"path/filepath"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// release060 holds data written by release 0.6.0; see its README.md.
const release060 = "testdata/release-0.6.0"

// Data directories and their backup target open with the approvals of endpoints, and with the
// response headers of attempts.
func TestServerOpensDataOfRelease060(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"clean", "killed", "backups"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			root := cmdtest.Extract(t, release060+"/data.tar.gz")
			dir := filepath.Join(root, name)
			user{t, nil}.prints("sound", exitOK, "check", dir)
			if name == "backups" {
				dir, _ = restoreStored(t, dir)
			}
			open060(t, dir, filepath.Join(root, "keys"))
		})
	}
}

// open060 starts a server on dir, which must respond as the release did.
func open060(t *testing.T, dir, keyFile string) {
	var key string
	var reads map[string]any // responses, by path
	readExpected(t, release060, "key", &key)
	readExpected(t, release060, "reads", &reads)
	must.Equal(t, "the number of stored responses", len(reads), 4)

	w := startWorld(t, "--data-dir", dir, "--encryption-key-file", keyFile, "--restrict-endpoints",
		"--retention-finished", "876000h", "--retention-dead", "876000h")
	must.NoError(t, w.server.Ready(cmdtest.Context(t)))
	for path, stored := range reads {
		wantUnchanged(t, path, stored, fetchJSON(t, w, path, key))
	}
}
