package e2e

import (
	"path/filepath"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// Deliveries whose additional attempt was withdrawn keep their later time, also in a replay of the log.
func TestServerOpensDataOfCommands8(t *testing.T) {
	t.Parallel()
	const folder = "testdata/commands-8"
	var key string
	var reads map[string]map[string]any
	readExpected(t, folder, "key", &key)
	readExpected(t, folder, "reads", &reads)
	must.Equal(t, "the stored deliveries", len(reads), 2)

	dir := filepath.Join(cmdtest.Extract(t, folder+"/data.tar.gz"), "killed")
	user{t, nil}.prints("sound", exitOK, "check", dir)
	w := startWorld(t, "--data-dir", dir)
	must.NoError(t, w.server.Ready(cmdtest.Context(t)))
	for id, stored := range reads {
		path := "/v1/deliveries/" + id
		wantUnchanged(t, path, stored, fetchJSON(t, w, path, key))
	}
}
