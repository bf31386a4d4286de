package pebbledb

import (
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// withoutErrorPause runs f under synctest. Its clock would not advance during a pause under Pebble's lock.
func withoutErrorPause(t *testing.T, f func(*testing.T)) {
	pause := backgroundErrorPause
	defer func() { backgroundErrorPause = pause }()
	backgroundErrorPause = 0
	synctest.Test(t, f)
}

// A readFault is what happens to one read.
type readFault int

const (
	noFault readFault = iota
	ioError
	flippedBit
)

// A block is the place at which a read begins.
type block struct {
	path   string
	offset int64
}

// A failingDisk fails random reads, once or permanently. The stored bytes stay intact, so that a test can
// see afterwards what the database has done to them.
type failingDisk struct {
	*vfs.MemFS

	mu        sync.Mutex // guards the rest
	rng       *rand.Rand
	oneIn     int // how rarely a read fails; 0: never
	badBlocks map[block]readFault
	faults    int // without the repeated reads of bad blocks
}

// failOneIn forgets the bad blocks, and lets one of n reads fail from now on, or none if n is 0.
func (d *failingDisk) failOneIn(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.oneIn, d.badBlocks = n, make(map[block]readFault)
}

func (d *failingDisk) faultAt(b block) readFault {
	d.mu.Lock()
	defer d.mu.Unlock()
	if fault, isBad := d.badBlocks[b]; isBad || d.oneIn == 0 || d.rng.IntN(d.oneIn) > 0 {
		return fault
	}
	d.faults++
	fault := ioError
	if strings.HasSuffix(b.path, ".sst") && d.rng.IntN(3) == 0 {
		fault = flippedBit
	}
	if d.rng.IntN(8) == 0 {
		d.badBlocks[b] = fault
	}
	return fault
}

func (d *failingDisk) Open(path string, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.MemFS.Open(path, options...)
	if err != nil {
		return nil, err
	}
	return failingFile{f, d, path}, nil
}

type failingFile struct {
	vfs.File
	disk *failingDisk
	path string
}

func (f failingFile) Read(p []byte) (int, error) {
	if f.disk.faultAt(block{path: f.path}) != noFault {
		return 0, syscall.EIO
	}
	return f.File.Read(p)
}

func (f failingFile) ReadAt(p []byte, offset int64) (int, error) {
	fault := f.disk.faultAt(block{f.path, offset})
	if fault == ioError {
		return 0, syscall.EIO
	}
	n, err := f.File.ReadAt(p, offset)
	if fault == flippedBit && n > 0 {
		p[0] ^= 1 // Pebble looks for the flipped bit from the first byte on, to name it in the error
	}
	return n, err
}
