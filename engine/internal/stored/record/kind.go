package record

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// A Kind declares how objects of type T are stored. Package catalog enforces the limits and the
// protocol, and encrypts the secret fields.
type Kind[T any] struct {
	Prefix          // a byte that no other kind has
	Name     string // for errors, such as "event type"
	Plural   string
	Protocol int // the first version that knows the kind

	MaxCount int // in one account
	MaxBytes int // of one object, without encryption

	// OwnLimits, if not nil, returns a copy of an object without the fields that MaxBytes does not count.
	OwnLimits func(*T) *T

	// Cached keeps recently read objects in memory. It is for small ones that sends or attempts read.
	Cached bool

	// Fields names the stored fields; see package codec.
	Fields func(*codec.Coder, *T)

	// ID returns the rest of an object's key. It is nil if an account has only one such object.
	ID func(*T) string

	// Parts are the kinds of further records that have an object's id, and are deleted with it.
	Parts []Prefix

	// Agrees, if not nil, returns an error if an object disagrees with other records.
	Agrees func(*T, Getter) error

	// Describe, if not nil, returns the audit entry of a change, or nil if it needs none. old is nil
	// for a creation, and v for a deletion.
	Describe func(a account.ID, old, v *T) *audit.Entry
}

// A Getter returns the value of another record of the same account, or nil.
type Getter func(key []byte) []byte

// releasedKinds have the protocol of release 0.2.0, and may lack a limit.
const releasedKinds = "adehist"

// Declare makes a kind known to Check and the Repairer. Call it while the program initializes.
func Declare[T any](k Kind[T]) *Kind[T] {
	complete := k.Protocol >= protocol.Release0_3 && k.MaxCount > 0 && k.MaxBytes > 0 && k.Plural != ""
	if !complete && strings.IndexByte(releasedKinds, byte(k.Prefix)) < 0 {
		panic("record: the kind " + k.Name + " needs the newest protocol, both limits and a plural")
	}
	register(k.Prefix, rules{k.check, k.IsSealed})
	return &k
}

// rules are the functions of a kind that do not depend on its type.
type rules struct {
	check    func(key, value []byte, get Getter) error
	isSealed func(value []byte) bool // nil: never
}

var kinds [256]rules

func register(p Prefix, r rules) {
	if kinds[p].check != nil {
		panic(fmt.Sprintf("record: two kinds have the prefix %q", byte(p)))
	}
	kinds[p] = r
}

// version is the first byte of an object's value.
const version = 1

// KeyOf returns an object's key.
func (k *Kind[T]) KeyOf(v *T) []byte {
	if k.ID == nil {
		return k.Key()
	}
	return k.Named(k.ID(v))
}

// Encode returns an object's value, and what the nodes of a cluster need to read it.
func (k *Kind[T]) Encode(v *T, cipher codec.Cipher) ([]byte, protocol.Need, error) {
	c := codec.Encoder(make([]byte, 0, 256), cipher)
	c.Need = protocol.Need{Version: k.Protocol, Feature: k.Plural}
	c.Version(version)
	k.Fields(&c, v)
	value, err := c.Finish()
	return value, c.Need, err
}

// Clear returns an object's value without encryption.
func (k *Kind[T]) Clear(v *T) []byte {
	value, _, _ := k.Encode(v, nil) // only a cipher can fail
	return value
}

// Decode reverses Encode. Strings alias value. With a nil cipher, encrypted fields stay empty.
func (k *Kind[T]) Decode(value []byte, cipher codec.Cipher) (v T, err error) {
	err = k.DecodeInto(&v, value, cipher)
	return v, err
}

// DecodeInto is like Decode for a zero object that is already allocated.
func (k *Kind[T]) DecodeInto(v *T, value []byte, cipher codec.Cipher) error {
	c := codec.Decoder(value, cipher)
	return k.decode(&c, v)
}

func (k *Kind[T]) decode(c *codec.Coder, v *T) error {
	c.Version(version)
	k.Fields(c, v)
	if _, err := c.Finish(); err != nil {
		return fmt.Errorf("decode %s: %w", k.One(), err)
	}
	return nil
}

// IsSealed reports whether a value is well-formed and has encrypted fields.
func (k *Kind[T]) IsSealed(value []byte) bool {
	c := codec.Decoder(value, nil)
	return k.decode(&c, new(T)) == nil && c.Sealed
}

// One returns the kind's name with its indefinite article.
func (k *Kind[T]) One() string {
	if strings.ContainsAny(k.Name[:1], "aeiou") {
		return "an " + k.Name
	}
	return "a " + k.Name
}

var errWrongKey = errors.New("its value belongs under another key")

func (k *Kind[T]) check(key, value []byte, get Getter) error {
	v, err := k.Decode(value, nil)
	switch {
	case err != nil:
		return err
	case k.ID != nil && !bytes.Equal(key, k.KeyOf(&v)):
		return errWrongKey
	case k.Agrees != nil:
		return k.Agrees(&v, get)
	}
	return nil
}

// Check returns an error if a record is malformed or disagrees with the records that it refers to.
func Check(key, value []byte, get Getter) error {
	if len(key) == 0 {
		return errors.New("its key is empty")
	}
	if check := kinds[key[0]].check; check != nil {
		return check(key, value, get)
	}
	return errors.New("its kind is unknown")
}
