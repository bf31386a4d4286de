package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

type sizedDisk struct {
	vfs.FS
	totalBytes uint64
}

func (d sizedDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: d.totalBytes, AvailBytes: d.totalBytes / 10}, nil
}

func TestDataLimitIsASizeOrAShareOfTheWholeDisk(t *testing.T) {
	for text, want := range map[string]string{
		"0": "0 is 0", "2GiB": "2147483648 is 2147483648", "70%": "70% is 700000000", `"12.5 %"`: "12.5% is 125000000", "90%": "90% is 900000000",
		"5%": "the log needs 67108864", "91%": "from 1% to 90%", "0%": "from 1% to 90%", "-5%": "from 1% to 90%", "NaN%": "from 1% to 90%",
		"0.4": "with a percent sign", "0.7": `"0.7": write a share`, "0.5GiB": "536870912 is 536870912",
		"%": "from 1% to 90%", "much": "not a size", "20G": "write GiB", "1e30": "a size that a disk can have",
	} {
		var l dataLimit
		err := l.UnmarshalText([]byte(text))
		if err == nil {
			err = l.resolve(sizedDisk{totalBytes: 1e9}, "data")
		}
		got := fmt.Sprint(l, " is ", l.bytes)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasSuffix(got, want) && (err == nil || !strings.Contains(got, want)) {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
