package codec

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// Bool stores one byte.
func (c *Coder) Bool(v *bool) {
	if c.decoding {
		*v = c.in.Bool()
	} else {
		c.out = wire.AppendBool(c.out, *v)
	}
}

// Flags stores up to eight bools in one byte, the first in the lowest bit.
func (c *Coder) Flags(flags ...*bool) {
	var bits byte
	for i, flag := range flags {
		if *flag {
			bits |= 1 << i
		}
	}
	Byte(c, &bits)
	if c.decoding {
		c.Check(bits>>len(flags) == 0)
		for i, flag := range flags {
			*flag = bits&(1<<i) != 0
		}
	}
}

// Byte stores one byte, such as a kind or a status.
func Byte[T ~uint8](c *Coder, v *T) {
	if c.decoding {
		*v = T(c.in.Byte())
	} else {
		c.out = append(c.out, byte(*v))
	}
}

// Int stores a zigzag varint.
func (c *Coder) Int(v *int) {
	if c.decoding {
		*v = int(c.in.Varint())
	} else {
		c.out = binary.AppendVarint(c.out, int64(*v))
	}
}

// Int64 is like Int.
func (c *Coder) Int64(v *int64) {
	if c.decoding {
		*v = c.in.Varint()
	} else {
		c.out = binary.AppendVarint(c.out, *v)
	}
}

// Uvarint stores a uvarint.
func (c *Coder) Uvarint(v *uint64) {
	if c.decoding {
		*v = c.in.Uvarint()
	} else {
		c.out = binary.AppendUvarint(c.out, *v)
	}
}

// Count stores a uvarint, which a decoder refuses above limit.
func (c *Coder) Count(v *int, limit int) {
	if c.decoding {
		*v = c.in.Int(limit)
	} else {
		c.out = binary.AppendUvarint(c.out, uint64(*v))
	}
}

// Uint16 stores a uvarint.
func (c *Coder) Uint16(v *uint16) {
	if c.decoding {
		*v = uint16(c.in.Int(math.MaxUint16))
	} else {
		c.out = binary.AppendUvarint(c.out, uint64(*v))
	}
}

// Uint64 stores 8 bytes.
func (c *Coder) Uint64(v *uint64) {
	if c.decoding {
		*v = c.in.Uint64()
	} else {
		c.out = binary.BigEndian.AppendUint64(c.out, *v)
	}
}

// ID is Uint64 for an id with a type of its own.
func ID[T ~uint64](c *Coder, v *T) {
	n := uint64(*v)
	c.Uint64(&n)
	if c.decoding {
		*v = T(n)
	}
}

// Float64 stores the 8 bytes of IEEE 754.
func (c *Coder) Float64(v *float64) {
	bits := math.Float64bits(*v)
	c.Uint64(&bits)
	if c.decoding {
		*v = math.Float64frombits(bits)
	}
}

// Duration stores whole units as a Count with a limit.
func (c *Coder) Duration(v *time.Duration, unit time.Duration, limit int) {
	units := int(*v / unit)
	c.Count(&units, limit)
	if c.decoding {
		*v = time.Duration(units) * unit
	}
}

// Millis stores a time as a zigzag varint of Unix milliseconds.
func (c *Coder) Millis(v *time.Time) {
	millis := v.UnixMilli()
	c.Int64(&millis)
	if c.decoding {
		*v = time.UnixMilli(millis).UTC()
	}
}

// Time stores 8 bytes of Unix microseconds, which is the precision of imported times.
func (c *Coder) Time(v *time.Time) {
	micros := uint64(v.UnixMicro())
	c.Uint64(&micros)
	if c.decoding {
		*v = time.UnixMicro(int64(micros)).UTC()
	}
}

// Fixed stores the bytes of an array, such as an id.
func (c *Coder) Fixed(v []byte) {
	if c.decoding {
		copy(v, c.in.Fixed(len(v)))
	} else {
		c.out = append(c.out, v...)
	}
}

// String stores a string with its length.
func (c *Coder) String(v *string) {
	if c.decoding {
		*v = c.in.String()
	} else {
		c.out = wire.AppendString(c.out, *v)
	}
}

// CopiedString is like String. It decodes a copy, which does not keep the input alive.
func (c *Coder) CopiedString(v *string) {
	c.String(v)
	if c.decoding {
		*v = strings.Clone(*v)
	}
}

// Bytes is like String. It decodes a copy, because callers may modify it.
func (c *Coder) Bytes(v *[]byte) {
	if c.decoding {
		*v = bytes.Clone(c.in.Bytes())
	} else {
		c.out = wire.AppendBytes(c.out, *v)
	}
}

// SharedBytes is like Bytes, but the decoded bytes alias the input.
func (c *Coder) SharedBytes(v *[]byte) {
	if c.decoding {
		*v = c.in.Bytes()
	} else {
		c.out = wire.AppendBytes(c.out, *v)
	}
}

// Rest is like Bytes without the length, so no field can follow it.
func (c *Coder) Rest(v *[]byte) {
	if c.decoding {
		*v = bytes.Clone(c.in.Fixed(len(c.in.Rest())))
	} else {
		c.out = append(c.out, *v...)
	}
}

// List stores the length of a list and returns its items, which the caller must then name in order.
// Each must take at least one byte.
func List[T any](c *Coder, v *[]T) []T { return ListUpTo(c, v, math.MaxInt) }

// ListUpTo is a List that a decoder refuses with more than limit items.
func ListUpTo[T any](c *Coder, v *[]T, limit int) []T {
	n := len(*v)
	c.Count(&n, limit)
	return Items(c, v, n)
}

// Items is List for a length n that is stored in another way, or follows from Unread.
func Items[T any](c *Coder, v *[]T, n int) []T {
	c.Check(n <= c.Unread())
	if c.decoding && n > 0 && c.in.Err() == nil {
		*v = make([]T, n)
	}
	return *v
}

// Strings stores a list of strings.
func (c *Coder) Strings(v *[]string) {
	for i := range List(c, v) {
		c.String(&(*v)[i])
	}
}

// Map stores the number of entries, and each name and value in the order of the names.
func (c *Coder) Map(v *map[string]string) {
	var names []string
	if len(*v) > 0 {
		names = slices.Sorted(maps.Keys(*v))
	}
	if len(List(c, &names)) > 0 && c.decoding {
		*v = make(map[string]string, len(names))
	}
	for _, name := range names {
		value := (*v)[name]
		c.String(&name)
		c.String(&value)
		if c.decoding {
			(*v)[name] = value
		}
	}
}
