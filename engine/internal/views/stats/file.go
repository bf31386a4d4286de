package stats

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/internal/osfile"
)

// The file is replaced as a whole. Its layout is:
//
//	version   byte
//	since     zigzag milliseconds
//	series    each a savedSeries
//	checksum  CRC-32C of the bytes before, big endian
const (
	fileName    = "hours"
	fileVersion = 3 // adds bucket.repeated
)

// receiversMark is the account of an empty series which states that the receivers were counted too.
// Release 0.10.0 drops that series as idle, and leaves the file of the receivers as it is. That file is
// then ignored, and does not pass the time since off as one without traffic.
const receiversMark = command.ServerAccount

// syncBytes is how much of a file is written out at a time, so that its sync does not delay the log's.
const syncBytes = 512 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A savedSeries is a series in the file.
type savedSeries struct {
	account account.ID
	series
	encodedCustomers []byte // from version 2 on
}

func firstSeriesFields(c *codec.Coder, s *savedSeries) {
	codec.ID(c, &s.account)
	c.Uvarint(&s.index)
	bucketFields(c, &s.current)
	c.Bytes(&s.others)
}

func seriesFields(c *codec.Coder, s *savedSeries) {
	firstSeriesFields(c, s)
	c.SharedBytes(&s.encodedCustomers)
}

// Load reads the saved statistics, and logs a failure. Call it before any other method.
func (c *Collector) Load() {
	c.load(fileName, c.decode)
	c.load(lanesFileName, c.decodeLanes)
	if c.series[receiversMark] != nil {
		delete(c.series, receiversMark)
		c.load(receiversFileName, c.decodeReceivers)
	} else if len(c.series) > 0 {
		c.dirty = true // saves when the counting of receivers began
	}
}

func (c *Collector) load(name string, decode func([]byte) error) {
	path := c.fs.PathJoin(c.dir, name)
	if err := c.readFile(path, decode); err != nil && !oserror.IsNotExist(err) {
		c.core.Logger.Warn("the saved statistics cannot be read and start empty; deliveries are not affected", "file", path, "error", err)
	}
}

// A checksumWriter writes a file's content in parts, and then its checksum.
type checksumWriter struct {
	w   *bufio.Writer
	sum uint32
}

func newChecksumWriter(to io.Writer) *checksumWriter {
	return &checksumWriter{w: bufio.NewWriterSize(to, 64<<10)}
}

func (w *checksumWriter) write(b []byte) {
	w.sum = crc32.Update(w.sum, castagnoli, b)
	_, _ = w.w.Write(b) // Flush returns the error
}

func (w *checksumWriter) finish() error {
	w.write(binary.BigEndian.AppendUint32(nil, w.sum))
	return w.w.Flush()
}

func appendChecksum(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func (c *Collector) readFile(path string, decode func([]byte) error) error {
	f, err := c.fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		return err
	}
	end := len(b) - crc32.Size
	if end < 0 || crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return errors.New("the checksum does not match")
	}
	return decode(b[:end])
}

// decode loads a file without its checksum. After an error, c is unchanged.
func (c *Collector) decode(b []byte) error {
	r := wire.NewReader(b)
	version := r.Byte()
	if version < 1 || version > fileVersion {
		return errors.New("the version is unknown")
	}
	since, all := time.UnixMilli(r.Varint()).UTC(), make(map[account.ID]*series)
	fields := seriesFields
	if version == 1 {
		fields = firstSeriesFields
	}
	for len(r.Rest()) > 0 && r.Err() == nil {
		s := codec.Read(&r, fields)
		var err error
		if s.customers, err = decodeCustomers(s.encodedCustomers); err != nil {
			return err
		}
		s.loadedIndex = s.index
		all[s.account] = new(s.series) // a copy, which does not keep b alive
	}
	if r.Err() == nil {
		c.since, c.series = since, all
	}
	return r.Err()
}

// Save writes the statistics if they have changed. Calls must not overlap.
func (c *Collector) Save() error {
	var dirty, hasLanes bool
	c.locked(func() { dirty, hasLanes, c.dirty = c.dirty, len(c.lanes) > 0, false })
	var err error
	if dirty {
		err = errors.Join(c.writeFile(receiversFileName, c.encodeReceivers), c.writeFile(fileName, c.encode))
	}
	if dirty || hasLanes { // lanes expire without a change
		err = errors.Join(err, c.writeFile(lanesFileName, c.encodeLanes))
	}
	if err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.dirty = true
		return fmt.Errorf("the statistics cannot be saved, which does not affect deliveries: %w", err)
	}
	return nil
}

func (c *Collector) writeFile(name string, encode func(io.Writer) error) error {
	if err := c.fs.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	path := c.fs.PathJoin(c.dir, name)
	temporary := path + ".tmp"
	f, err := c.fs.Create(temporary, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: syncBytes})
	if err := errors.Join(encode(f), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, c.fs.Remove(temporary))
	}
	if err := c.fs.Rename(temporary, path); err != nil {
		return err
	}
	return errors.Join(osfile.SyncDir(c.fs, c.dir), osfile.SyncDir(c.fs, c.fs.PathDir(c.dir)))
}

// encode writes the file's content. It drops the series that have been idle for a week.
func (c *Collector) encode(to io.Writer) error {
	w := newChecksumWriter(to)
	now, trustedNow := c.core.Now(), c.core.TrustedNow()
	var b []byte
	var accounts []account.ID
	c.locked(func() {
		b = binary.AppendVarint([]byte{fileVersion}, c.since.UnixMilli())
		accounts = slices.Collect(maps.Keys(c.series))
	})
	w.write(b)
	// The applier runs between two series. That is consistent, because each has its own index.
	var saved savedSeries
	for _, a := range accounts {
		if c.copyUnlessIdle(&saved, a, now, trustedNow) {
			b = codec.Append(b[:0], &saved, seriesFields)
			w.write(b)
		}
	}
	w.write(codec.Append(b[:0], &savedSeries{account: receiversMark}, seriesFields))
	return w.finish()
}

// copyUnlessIdle copies an account's series to saved, whose buffer it reuses. It drops an idle series instead.
func (c *Collector) copyUnlessIdle(saved *savedSeries, a account.ID, now, trustedNow time.Time) (isCopied bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	live := c.series[a]
	if live.expire(now, trustedNow) {
		delete(c.series, a)
		return false
	}
	*saved = savedSeries{a, *live, saved.encodedCustomers[:0]}
	if live.customers != nil {
		saved.encodedCustomers = live.customers.append(saved.encodedCustomers, trustedNow)
	}
	return true
}
