package server

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/pasted"
)

// maxDataPercent leaves the disk its reserve, below which sends are refused before anything is deleted.
const maxDataPercent = 90

// A dataLimit is the value of --max-data-bytes: a size, or a share of the disk.
type dataLimit struct {
	bytes   int64 // of a share only after resolve
	percent float64
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *dataLimit) UnmarshalText(b []byte) error {
	text := pasted.Unquote(string(b))
	if number, isShare := strings.CutSuffix(text, "%"); isShare {
		percent, err := strconv.ParseFloat(pasted.Trim(number), 64)
		if isValid := err == nil && percent >= 1 && percent <= maxDataPercent; !isValid {
			return fmt.Errorf("%q: give a share from 1%% to %d%%, such as 70%%", text, maxDataPercent)
		}
		*l = dataLimit{percent: percent}
		return nil
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil && n > 0 && n < 1 { // as a size, 0.4 would mean no limit
		return fmt.Errorf("%q: write a share with a percent sign, such as 70%%", text)
	}
	plain, err := flagvalue.PlainSize(text)
	if err != nil {
		return err
	}
	size, err := strconv.ParseInt(plain, 0, 63)
	if err != nil {
		return fmt.Errorf("%q: give a size that a disk can have, such as 200GiB", text)
	}
	*l = dataLimit{bytes: size}
	return nil
}

// String returns the value that the nodes of a cluster compare.
func (l dataLimit) String() string {
	if l.percent > 0 {
		return fmt.Sprint(l.percent, "%")
	}
	return fmt.Sprint(l.bytes)
}

// resolve converts a share of the disk that holds dir into bytes. fs may be nil.
func (l *dataLimit) resolve(fs vfs.FS, dir string) error {
	if l.percent == 0 {
		return nil
	}
	disk, err := cmp.Or(fs, osfile.FS).GetDiskUsage(dir)
	if err != nil {
		return exit.With(exit.Usage, fmt.Errorf("--max-data-bytes %s: the size of the disk is unknown (%w); give a size, such as 200GiB", l, err))
	}
	if l.bytes = int64(l.percent / 100 * float64(disk.TotalBytes)); l.bytes < engine.MinDataBytes {
		return exit.With(exit.Usage, fmt.Errorf("--max-data-bytes %s is %d bytes of this disk, but the log needs %d: give a larger share or disk", l, l.bytes, engine.MinDataBytes))
	}
	return nil
}
