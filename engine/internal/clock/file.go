package clock

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/internal/osfile"
)

// saved is the content of the file, which a big-endian CRC-32C follows. Its size is fixed, so the
// file is overwritten in place, which also works on a full disk. Times are Unix milliseconds.
type saved struct {
	Version     uint8
	Own, System int64
	Doubting    bool
	Doubted     int64 // milliseconds since the last leap
	AheadFrom   int64

	Misplanned      bool
	Leap            Leap
	Latest, SetBack int64 // see setBack
}

const fileVersion = 1

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Load continues from the time that Save has stored. It must be called before the Clock is shared.
// After an error the Clock works without the file; see BeginTerm.
func (c *Clock) Load(fs vfs.FS, path string) error {
	s, err := readFile(fs, path)
	if err != nil {
		c.MarkGap()
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	elapsed := c.elapsed().Milliseconds()
	c.own, c.last, c.downtime, c.anchored = s.Own-elapsed, s.System-elapsed, maxDowntimeMillis, true
	c.doubting, c.doubtedSince, c.aheadFrom = s.Doubting, elapsed-s.Doubted, s.AheadFrom
	if down := c.system().UnixMilli() - s.System; s.Doubting && down >= 0 && down <= maxDowntimeMillis {
		// The doubted clock has run on, so a restart does not extend the doubt.
		c.own, c.last = c.own+down, c.last+down
	}
	if s.Misplanned {
		c.leap, c.leaps = s.Leap, 1
	}
	if s.Latest != 0 {
		c.future.Store(&setBack{s.Latest, s.SetBack})
	}
	c.agreed.Store(noOffset)
	c.observe()
	c.sinceStart = c.doubting
	return nil
}

func readFile(fs vfs.FS, path string) (s saved, err error) {
	f, err := fs.Open(path)
	if err != nil {
		return s, err
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		return s, err
	}
	end := binary.Size(&s)
	if len(b) != end+crc32.Size || crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return s, errors.New("the checksum does not match")
	}
	if _, err = binary.Decode(b, binary.BigEndian, &s); err == nil && s.Version != fileVersion {
		err = errors.New("the version is unknown")
	}
	return s, err
}

// Save stores the own time and any leap that awaits repair. It does nothing while that time is only
// the system clock's, which the next start would then trust. Calls must not overlap.
func (c *Clock) Save(fs vfs.FS, path string) error {
	s, ok := c.snapshot()
	if !ok {
		return nil
	}
	b, err := binary.Append(nil, binary.BigEndian, &s)
	if err != nil {
		return err
	}
	_, missing := fs.Stat(path)
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)), 0)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil || missing == nil {
		return err
	}
	return osfile.SyncDir(fs, fs.PathDir(path))
}

func (c *Clock) snapshot() (s saved, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observe()
	elapsed := c.elapsed().Milliseconds()
	s = saved{
		Version: fileVersion, Own: elapsed + c.own, System: elapsed + c.last,
		Doubting: c.doubting, Doubted: elapsed - c.doubtedSince, AheadFrom: c.aheadFrom,
		Misplanned: c.leaps > 0, Leap: c.leap,
	}
	if f := c.future.Load(); f != nil {
		s.Latest, s.SetBack = f.latest, f.at
	}
	return s, c.anchored
}
