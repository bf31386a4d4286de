package system

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
)

// A Disk is the block device that holds a directory. Its counter includes the writes of all
// processes; a round of the stateless forwarder shows that background level.
//
// write_bytes in /proc/<pid>/io is unusable: the kernel adds a whole folio each time one is
// dirtied, so with ext4's large folios a sync of 10 KiB counts as megabytes. It showed 230 bytes
// per payload byte when the device had received about 2.
type Disk struct {
	Name string // empty if unknown, as under an overlay file system
	dir  string
}

// WrittenBytes returns the bytes written to the device since boot, or 0 if it is unknown.
func (d Disk) WrittenBytes() (uint64, error) {
	if d.Name == "" {
		return 0, nil
	}
	stat, err := os.ReadFile("/sys/class/block/" + d.Name + "/stat")
	if err != nil {
		return 0, fmt.Errorf("bench: read the write counter of %s: %w", d.Name, err)
	}
	return writtenOfStat(stat)
}

// writtenOfStat parses field 7 of a block device's stat file: 512-byte sectors written.
func writtenOfStat(stat []byte) (uint64, error) {
	fields := bytes.Fields(stat)
	if len(fields) < 7 {
		return 0, fmt.Errorf("bench: a block device's stat has %d fields", len(fields))
	}
	sectors, err := strconv.ParseUint(string(fields[6]), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("bench: a block device's stat: %w", err)
	}
	return sectors * 512, nil
}
