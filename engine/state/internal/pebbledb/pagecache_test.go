package pebbledb

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// An uncacheWatcher reports the tables that uncacheTables opens. Pebble opens them with options.
type uncacheWatcher struct {
	vfs.FS
	opened chan string
}

func (fs uncacheWatcher) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, options...)
	if err == nil && len(options) == 0 && strings.HasSuffix(name, ".sst") {
		fs.opened <- fs.PathBase(name)
	}
	return f, err
}

func TestOnlyFinishedBodiesLeaveThePageCache(t *testing.T) {
	fs := uncacheWatcher{vfs.NewMem(), make(chan string, 10)}
	db := openSmall(t, Options{FS: fs, NoCompactions: true})
	pending, finished := keys.Place{Account: 1, Status: delivery.Retrying}, keys.Place{Account: 1, Status: delivery.Delivered}
	pendingBody, finishedBody := string(pending.AppendBody(nil)), string(finished.AppendBody(nil))
	writeTable(t, db, pendingBody)
	writeTable(t, db, string(finished.AppendRow(nil)))
	writeTable(t, db, pendingBody, finishedBody)
	writeTable(t, db, finishedBody)

	levels, err := db.SSTables()
	must(t, err)
	newest := levels[0][0].FileNum
	for _, table := range levels[0] {
		newest = max(newest, table.FileNum)
	}
	// Tables are dropped in the order of their flushes.
	if got, want := <-fs.opened, newest.String()+".sst"; got != want {
		t.Errorf("dropped %s first, want only %s", got, want)
	}
}
