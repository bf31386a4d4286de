package stats

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/lane"
)

// The receivers have a file of their own. Its layout is:
//
//	version    byte
//	receivers  each by receiverFields; a later one replaces an earlier one with its key
//	since      receiverTable.since, 8 bytes, big endian; last, because it moves during the save
//	checksum   CRC-32C of the bytes before, big endian
const (
	receiversFileName    = "receivers"
	receiversFileVersion = 2 // adds bucket.repeated and the names
)

func receiverFields(c *codec.Coder, r *receiver) {
	firstReceiverFields(c, r)
	if c.Has(r.name != lane.Name{}) {
		codec.Nested(c, &r.name, lane.Name.Append, lane.ReadName)
	}
}

func firstReceiverFields(c *codec.Coder, r *receiver) {
	codec.ID(c, &r.key.Account)
	c.Uint64(&r.key.Destination)
	c.Fixed(r.object[:])
	c.Bool(&r.isApp)
	c.Uvarint(&r.index)
	c.Int64(&r.since)
	c.Int64(&r.lastAt)
	bucketFields(c, &r.current)
	c.SharedBytes(&r.earlier)
}

// decodeReceivers loads the file without its checksum. After an error, c is unchanged.
func (c *Collector) decodeReceivers(b []byte) error {
	sinceAt := len(b) - 8
	if sinceAt < 1 || b[0] < 1 || b[0] > receiversFileVersion {
		return errors.New("the version is unknown")
	}
	fields := receiverFields
	if b[0] == 1 {
		fields = firstReceiverFields
	}
	var saved []*receiver
	r := wire.NewReader(b[1:sinceAt])
	for len(r.Rest()) > 0 && r.Err() == nil {
		saved = append(saved, new(codec.Read(&r, fields)))
	}
	if r.Err() != nil {
		return r.Err()
	}
	slices.SortStableFunc(saved, func(x, y *receiver) int { return cmp.Compare(x.lastAt, y.lastAt) })
	t := c.newReceiverTable(time.UnixMilli(int64(binary.BigEndian.Uint64(b[sinceAt:]))))
	for _, s := range saved {
		if repeated := t.byKey[s.key]; repeated != nil {
			t.remove(repeated)
		}
		encoded, name := s.earlier, s.name
		s.earlier, s.name, s.loadedIndex, s.mergedBytes = nil, lane.Name{}, s.index, len(encoded)*3/4 // part of it is not merged yet
		t.insert(s)
		t.setName(s, name)
		t.setEarlier(s, slices.Clone(encoded))
	}
	c.receivers, c.dirty = t, len(saved) > 0 // the next save drops those that were deleted since
	return nil
}

// encodeReceivers writes the file's content. It drops the receivers that are deleted or have been
// idle for a week, and merges old buckets. It holds mu only to copy or update one receiver.
func (c *Collector) encodeReceivers(to io.Writer) error {
	w := newChecksumWriter(to)
	w.write([]byte{receiversFileVersion})
	nowMinute := minuteOf(min(c.core.Now().UnixMilli(), c.core.TrustedNow().UnixMilli())) // see series
	var t *receiverTable
	c.locked(func() { t = c.receivers })
	var r receiver
	var b []byte
	c.eachReceiver(t, &r, func(live *receiver) {
		wasVerified, earlier := r.isVerified, r.earlier
		isGone := nowMinute-minuteOf(r.lastAt) >= weekMinutes || c.isDeleted(&r)
		isMerged := !isGone && len(earlier) > mergeBytes(r.mergedBytes)
		if isMerged {
			b = r.mergeOld(nowMinute, b[:0])
			r.earlier = withCapacity(b)
		}
		if isGone || isMerged || r.isVerified != wasVerified {
			c.locked(func() {
				switch {
				case t.byKey[r.key] != live || !bytes.Equal(live.earlier, earlier): // it has changed; the next save tries again
				case isGone:
					t.remove(live)
				default:
					live.isVerified = r.isVerified
					if isMerged {
						live.mergedBytes = len(r.earlier)
						t.setEarlier(live, r.earlier)
					}
				}
			})
		}
		if !isGone {
			b = codec.Append(b[:0], &r, receiverFields)
			w.write(b)
		}
	})
	c.locked(func() { b = binary.BigEndian.AppendUint64(b[:0], uint64(t.since)) })
	w.write(b)
	return w.finish()
}

// eachReceiver copies each receiver of a table to copied, and then calls fn without the lock. The
// applier runs in between. That is consistent, because each receiver has its own index.
func (c *Collector) eachReceiver(t *receiverTable, copied *receiver, fn func(live *receiver)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, live := range t.byKey {
		*copied = *live
		func() {
			c.mu.Unlock()
			defer c.mu.Lock()
			fn(live)
		}()
	}
}
