// Package codec encodes and decodes a stored value with one function, which names its fields:
//
//	func noteFields(c *codec.Coder, n *Note) {
//		c.String(&n.Name)
//		c.Secret(func(c *codec.Coder) { c.String(&n.Password) })
//		if c.Optional(1, protocol.Release0_3, "a note's color", n.Color != "") {
//			c.String(&n.Color)
//		}
//	}
//
// Once a value's format is released, the only allowed change is to add optional fields at its end. An
// optional field is stored after its tag, and only if it is set, so the encoding of values without
// the field does not change. An unknown tag is an error: protocol versions ensure that a value is not
// written until every node can read it.
//
// Encoding does not modify the value. Decoding must start from a zero value, and the decoded strings
// alias the input. Numbers and strings are encoded as in package wire.
//
// Accept commands, messages, attempts, rows and the history have hand-written encoders instead,
// because they are encoded for every delivery and their speed matters.
package codec

import (
	"cmp"
	"encoding/binary"

	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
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

// Append appends the encoding of v, without a cipher.
func Append[T any](dst []byte, v *T, fields func(*Coder, *T)) []byte {
	c := Coder{out: dst}
	fields(&c, v)
	return c.out
}

// Read decodes the next value of r, which keeps any error. The value must have no secret fields.
func Read[T any](r *wire.Reader, fields func(*Coder, *T)) (v T) {
	c := Coder{decoding: true, in: *r}
	fields(&c, &v)
	*r = c.in
	return v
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

// Decoding reports whether c may modify the value.
func (c *Coder) Decoding() bool { return c.decoding }

// Unread returns the number of bytes that a decoder has left, and 0 for an encoder.
func (c *Coder) Unread() int { return len(c.in.Rest()) }

// Check makes a decoder fail unless the fields so far are valid. An encoder ignores it.
func (c *Coder) Check(valid bool) {
	if c.decoding && !valid {
		c.in.Fail()
	}
}

// Has stores set as a byte, and returns the stored value. If that is true, the caller must name the
// fields that depend on it.
func (c *Coder) Has(set bool) bool {
	c.Bool(&set)
	return set
}

// Optional reports whether the value has an optional field, which the caller must then name. set
// tells an encoder whether it has. Storing the field needs the protocol version, and an
// UpgradeError calls it feature.
//
// Tags ascend from 1 and are never reused. Only optional fields may follow an optional field.
func (c *Coder) Optional(tag uint64, version int, feature string, set bool) bool {
	if tag <= c.lastTag || version < protocol.Release0_3 {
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
		c.Sealed = c.Sealed || sealed
		if sealed && c.cipher == nil {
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

// Versions is Version for a value with several layouts, from 1 to newest. An encoder stores version.
// The result is the stored version.
func (c *Coder) Versions(version, newest byte) byte {
	Byte(c, &version)
	c.Check(version >= 1 && version <= newest)
	return version
}

// Nested stores a value of another package through that package's functions.
func Nested[T any](c *Coder, v *T, appendTo func(T, []byte) []byte, read func(*wire.Reader) T) {
	if c.decoding {
		*v = read(&c.in)
	} else {
		c.out = appendTo(*v, c.out)
	}
}
