package record

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/wire"
)

const version = 1

// newValue begins a structured value.
func newValue() []byte { return append(make([]byte, 0, 256), version) }

// newReader returns a reader of the fields of a structured value.
func newReader(value []byte) *wire.Reader {
	r := wire.NewReader(value)
	if r.Byte() != version {
		r.Fail()
	}
	return &r
}

// finish returns the reader's error. Unread bytes are an error too.
func finish(r *wire.Reader, what string) error {
	if r.Err() != nil || len(r.Rest()) > 0 {
		return fmt.Errorf("decode %s: %w", what, wire.ErrMalformed)
	}
	return nil
}

func readID(r *wire.Reader) (id fanout.ID) {
	copy(id[:], r.Fixed(idBytes))
	return id
}

// appendTime appends 8 bytes of Unix microseconds, which is the precision of imported times.
func appendTime(dst []byte, t time.Time) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(t.UnixMicro()))
}

func readTime(r *wire.Reader) time.Time { return time.UnixMicro(int64(r.Uint64())).UTC() }

func appendCount(dst []byte, n int) []byte { return binary.AppendUvarint(dst, uint64(n)) }

// readCount reads the length of a list whose items take at least one byte each.
func readCount(r *wire.Reader) int { return r.Int(len(r.Rest())) }

func appendStrings(dst []byte, list []string) []byte {
	dst = appendCount(dst, len(list))
	for _, s := range list {
		dst = wire.AppendString(dst, s)
	}
	return dst
}

func readStrings(r *wire.Reader) (list []string) {
	for range readCount(r) {
		list = append(list, r.String())
	}
	return list
}

func appendMetadata(dst []byte, m map[string]string) []byte {
	dst = appendCount(dst, len(m))
	for _, name := range slices.Sorted(maps.Keys(m)) {
		dst = wire.AppendString(wire.AppendString(dst, name), m[name])
	}
	return dst
}

func readMetadata(r *wire.Reader) map[string]string {
	n := readCount(r)
	if n == 0 {
		return nil
	}
	m := make(map[string]string, n)
	for range n {
		name := r.String()
		m[name] = r.String()
	}
	return m
}

// Private is the confidential part of a record.
type Private struct {
	Sealed bool // Data is encrypted; false if encryption was off when it was written
	Data   []byte
}

func appendPrivate(dst []byte, p Private) []byte {
	return wire.AppendBytes(wire.AppendBool(dst, p.Sealed), p.Data)
}

func readPrivate(r *wire.Reader) Private { return Private{r.Bool(), r.Bytes()} }
