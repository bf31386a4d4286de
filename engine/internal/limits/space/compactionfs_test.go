package space

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A disk has free bytes, and one less with each new file of a compaction.
type disk struct {
	vfs.FS
	free atomic.Uint64
}

func (d *disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free.Load(), TotalBytes: 1 << 30}, nil
}

func (d *disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == compactionWrites {
		d.free.Add(^uint64(0))
	}
	return d.FS.Create(name, category)
}

func TestCompactionsLeaveTheLastBytes(t *testing.T) {
	const limit = 1 << 20
	for name, c := range map[string]struct {
		free    uint64
		deleted bool
		want    error
	}{
		"below the limit":          {limit - 1, false, syscall.ENOSPC},
		"reaches the limit midway": {limit, false, syscall.ENOSPC},
		"ends at the limit":        {limit + 1, false, nil},
		"only deletes":             {limit - 1, true, nil},
	} {
		d := &disk{FS: vfs.NewMem()}
		d.free.Store(c.free)
		o := &pebble.Options{FS: LimitCompactions(d, limit, new(atomic.Uint64)), DisableAutomaticCompactions: true}
		o.Experimental.SpanPolicyFunc = func(key []byte) (pebble.SpanPolicy, []byte, error) {
			return pebble.SpanPolicy{}, []byte{key[0] + 1}, nil // a table for each key
		}
		db, err := pebble.Open("db", o)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			err = errors.Join(err, db.Set([]byte("k"), nil, nil), db.Set([]byte("m"), nil, nil), db.Flush())
		}
		if c.deleted {
			err = errors.Join(err, db.Delete([]byte("k"), nil), db.Delete([]byte("m"), nil))
		}
		if err = errors.Join(err, db.Compact(t.Context(), []byte("a"), []byte("z"), false), db.Close()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
