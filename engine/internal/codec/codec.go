// Package codec encodes and decodes a stored value with one function, which names its fields:
//
//	func noteFields(c *codec.Coder, n *Note) {
//		c.String(&n.Name)
//		c.Secret(func(c *codec.Coder) { c.String(&n.Password) })
//		if c.Optional(1, protocol.Views, "a note's color", n.Color != "") {
//			c.String(&n.Color)
//		}
//	}
//
// Once a value's format is released, it can only gain optional fields, at its end. Such a field is
// stored behind its tag, and only if it is set, so all other values keep their bytes. An unknown
// tag is an error: the protocol keeps a value away from programs that cannot read it.
//
// Encoding does not modify the value. Decoding needs a zero value, whose strings then alias the
// input. Numbers and strings are encoded as in package wire.
package codec

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/internal/protocol"
	"github.com/harepost/harepost/engine/wire"
)

// A Cipher encrypts the secret fields of one value.
type Cipher interface {
	// Seal returns the stored form of data. sealed is false if encryption is off.
	Seal(data []byte) (stored []byte, sealed bool, err error)
	Open(stored []byte) ([]byte, error)
}

// A Coder encodes or decodes one value. It keeps its first error for Finish. The zero Coder is an
// encoder without a cipher.
type Coder struct {
	Need   protocol.Need // for the optional fields so far
	Sealed bool          // a secret field so far is stored encrypted

	decoding bool
	in       wire.Reader
	out      []byte
	cipher   Cipher
	lastTag  uint64
	err      error
}

// Encoder returns a Coder that appends to dst. With a nil cipher, secret fields stay in clear text.
func Encoder(dst []byte, cipher Cipher) Coder { return Coder{out: dst, cipher: cipher} }

// Decoder returns a Coder that reads data. With a nil cipher, it skips encrypted fields.
func Decoder(data []byte, cipher Cipher) Coder {
	return Coder{decoding: true, in: wire.NewReader(data), cipher: cipher}
}

// Finish returns the first error, and an encoder's result. Unread input is an error.
func (c *Coder) Finish() ([]byte, error) {
	if len(c.in.Rest()) > 0 {
		c.in.Fail()
	}
	if c.err != nil {
		return nil, c.err
	}
	return c.out, c.in.Err()
}

// Err returns the first error of a decoder that stops before the end of its input.
func (c *Coder) Err() error { return cmp.Or(c.err, c.in.Err()) }

// Encoded is Finish for an encoder without a cipher, which cannot fail.
func (c *Coder) Encoded() []byte { return c.out }

// Optional reports whether the value has an optional field, which the caller must then name. set
// tells an encoder whether it has. Storing the field needs the protocol version, and an
// UpgradeError calls it feature.
//
// Tags ascend from 1 and are never reused. Only optional fields may follow an optional field.
func (c *Coder) Optional(tag uint64, version int, feature string, set bool) bool {
	if tag <= c.lastTag || version < protocol.Views {
		panic("codec: " + feature + " needs the next tag and the newest protocol")
	}
	c.lastTag = tag
	if c.decoding {
		next, n := binary.Uvarint(c.in.Rest())
		if set = next == tag; set {
			c.in.Fixed(n)
		}
	} else if set {
		c.out = binary.AppendUvarint(c.out, tag)
	}
	if set {
		c.Need.Raise(protocol.Need{Version: version, Feature: feature})
	}
	return set
}

// Secret stores the fields that fields names as a flag and a string, encrypted if encryption is on.
func (c *Coder) Secret(fields func(*Coder)) {
	var inner Coder
	var err error
	if c.decoding {
		sealed, data := c.in.Bool(), c.in.Bytes()
		if c.Sealed = c.Sealed || sealed; sealed && c.cipher == nil {
			return
		} else if sealed {
			data, err = c.cipher.Open(data)
		}
		inner = Decoder(data, nil)
	} else {
		inner.out = make([]byte, 0, 128)
	}
	inner.err = err
	fields(&inner)
	data, err := inner.Finish()
	if !c.decoding {
		sealed := false
		if c.cipher != nil && err == nil {
			data, sealed, err = c.cipher.Seal(data)
		}
		c.out, c.Sealed = wire.AppendBytes(wire.AppendBool(c.out, sealed), data), c.Sealed || sealed
	}
	c.err = cmp.Or(c.err, err)
	c.Need.Raise(inner.Need)
}

// Version stores a byte, which must be the same in decoding.
func (c *Coder) Version(version byte) {
	if !c.decoding {
		c.out = append(c.out, version)
	} else if c.in.Byte() != version {
		c.in.Fail()
	}
}

// Bool stores one byte.
func (c *Coder) Bool(v *bool) {
	if c.decoding {
		*v = c.in.Bool()
	} else {
		c.out = wire.AppendBool(c.out, *v)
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

// Time stores 8 bytes of Unix microseconds, which is the precision of imported times.
func (c *Coder) Time(v *time.Time) {
	micros := uint64(v.UnixMicro())
	if c.Uint64(&micros); c.decoding {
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

// Bytes is like String. It decodes a copy, because callers may modify it.
func (c *Coder) Bytes(v *[]byte) {
	if c.decoding {
		*v = bytes.Clone(c.in.Bytes())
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
func List[T any](c *Coder, v *[]T) []T {
	if !c.decoding {
		c.out = binary.AppendUvarint(c.out, uint64(len(*v)))
	} else if n := c.in.Int(len(c.in.Rest())); n > 0 {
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
		if c.String(&value); c.decoding {
			(*v)[name] = value
		}
	}
}
