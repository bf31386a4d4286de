package pebbledb

import (
	"cmp"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/internal/osfile"
)

// Tables with the bodies of finished deliveries are dropped from the kernel's page cache after
// their flush. With large payloads they are nearly all that the state writes, and they are rarely
// read. Left in the cache, they would displace the backlog and the lists. The price is a disk read
// when such a body is shown or replayed.

// maxTablesToUncache bounds the tables that wait to be dropped. Further tables stay cached.
const maxTablesToUncache = 256

// queueUncaching selects the tables of a flush to drop. It does not block, because Pebble holds its
// lock.
func (db *DB) queueUncaching(tables []pebble.TableInfo) {
	for i := range tables {
		first, last := tables[i].Smallest.UserKey, tables[i].Largest.UserKey
		if !onlyFinished(first, last) || first[0] != keys.SpaceBody && first[0] != keys.SpaceLateBody {
			continue
		}
		select {
		case db.toUncache <- tables[i].FileNum.String() + ".sst":
		default:
		}
	}
}

// uncacheTables drops the queued tables from the page cache, until Close.
func (db *DB) uncacheTables() {
	fs := cmp.Or(db.opts.FS, osfile.FS)
	for {
		select {
		case name := <-db.toUncache:
			// A compaction may have removed the table. Other errors are left to Pebble's own reads.
			if f, err := fs.Open(fs.PathJoin(db.path, name)); err == nil {
				osfile.DropCache(f)
				f.Close()
			}
		case <-db.stop:
			return
		}
	}
}
