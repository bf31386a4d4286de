package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

type meta struct {
	applied, low uint64
	pending      int64
	ordered      uint64 // see applier.ordered
	noBacklogs   bool   // the format version has no backlog rows
	stamp        protocol.Stamp
}

// Versions of the meta row. All of them can be read.
const (
	firstMetaVersion   = 1 // no ordering keys and no backlog rows
	orderedMetaVersion = 2 // adds meta.ordered
	metaVersion        = 3

	// stampedMetaVersion begins with the protocol's stamp, and so will every later version. It is
	// written only if there is a stamp, so that release 0.2.0 can open the state until then.
	stampedMetaVersion = 4
)

func (m meta) append(dst []byte) []byte {
	if m.stamp.Version == 0 {
		dst = append(dst, metaVersion)
	} else {
		dst = binary.AppendUvarint(append(dst, stampedMetaVersion), uint64(m.stamp.Version))
		dst = wire.AppendString(dst, m.stamp.Release)
	}
	dst = binary.BigEndian.AppendUint64(dst, m.applied)
	dst = binary.BigEndian.AppendUint64(dst, m.low)
	dst = binary.AppendVarint(dst, m.pending)
	return binary.AppendUvarint(dst, m.ordered)
}

func decodeMeta(b []byte) (meta, error) {
	r := wire.NewReader(b)
	version := r.Byte()
	var stamp protocol.Stamp
	if version >= stampedMetaVersion {
		stamp = protocol.Stamp{Version: r.Int(1 << 16), Release: strings.Clone(r.String())}
		if err := stamp.Check(); err != nil && r.Err() == nil {
			return meta{}, err
		}
	}
	if version < firstMetaVersion || version > stampedMetaVersion {
		r.Fail()
	}
	m := meta{applied: r.Uint64(), low: r.Uint64(), pending: r.Varint(), noBacklogs: version < metaVersion, stamp: stamp}
	if version >= orderedMetaVersion {
		m.ordered = r.Uvarint()
	}
	if r.Err() != nil {
		return meta{}, fmt.Errorf("state: applied index: %w", r.Err())
	}
	return m, nil
}

func (s *State) loadMeta() error {
	v, closer, err := s.db.Get([]byte{keys.SpaceMeta})
	if errors.Is(err, pebble.ErrNotFound) {
		s.inMemory.setLow(1)
		return nil
	}
	if err != nil {
		return fmt.Errorf("state: applied index: %w", err)
	}
	m, err := decodeMeta(v)
	if err := errors.Join(err, closer.Close()); err != nil {
		return err
	}
	s.applier.applied = m.applied
	s.pending.Store(m.pending)
	s.applier.ordered = m.ordered
	s.applier.stamp = m.stamp
	s.protocol.Store(int32(m.stamp.Version))
	s.backlogs.writeAll = m.noBacklogs
	s.inMemory.setLow(m.low)
	return nil
}

// durableMeta reads the meta row that would survive a crash.
func (s *State) durableMeta() (m meta, ok bool, err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{
		OnlyReadGuaranteedDurable: true,
		LowerBound:                []byte{keys.SpaceMeta},
		UpperBound:                []byte{keys.SpaceMeta + 1},
	})
	if err != nil {
		return meta{}, false, err
	}
	if it.First() {
		ok = true
		m, err = decodeMeta(it.Value())
	}
	return m, ok, errors.Join(err, it.Close())
}

// reportDurable calls Options.Durable after each flush, so that the log can be truncated.
func (s *State) reportDurable() {
	m, ok, err := s.durableMeta()
	if err != nil {
		s.opts.Logger.Error("state: cannot read the durable index; the log is not truncated until the next flush", "error", err)
		return
	}
	if ok {
		s.opts.Durable(m.applied, m.low)
	}
}
