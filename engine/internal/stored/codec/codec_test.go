package codec

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

type sample struct {
	Name, Password, Color string
	Tags                  []string
	Pin                   int
}

func (s *sample) firstFields(c *Coder) {
	c.String(&s.Name)
	c.Secret(func(c *Coder) {
		c.String(&s.Password)
		if c.Optional(1, protocol.Release0_3, "pin", s.Pin != 0) {
			c.Int(&s.Pin)
		}
	})
}

// fields is firstFields as a later release would extend it.
func (s *sample) fields(c *Coder) {
	s.firstFields(c)
	if c.Optional(1, protocol.Release0_3, "color", s.Color != "") {
		c.String(&s.Color)
	}
	if c.Optional(200, protocol.Release0_3+1, "tags", len(s.Tags) > 0) {
		c.Strings(&s.Tags)
	}
}

func encode(s sample, cipher Cipher) ([]byte, protocol.Need) {
	c := Encoder(nil, cipher)
	s.fields(&c)
	data, _ := c.Finish()
	return data, c.Need
}

func decode(data []byte, cipher Cipher) (s sample, err error) {
	c := Decoder(data, cipher)
	s.fields(&c)
	_, err = c.Finish()
	return s, err
}

func TestOptionalFieldsCostBytesAndAProtocolOnlyIfSet(t *testing.T) {
	for want, c := range map[string]struct {
		value sample
		need  protocol.Need
	}{
		"\x01n\x00\x01\x00":                            {sample{Name: "n"}, protocol.Need{}},
		"\x00\x00\x03\x00\x01\x06":                     {sample{Pin: 3}, protocol.Need{Version: protocol.Release0_3, Feature: "pin"}},
		"\x00\x00\x01\x00\x01\x03red":                  {sample{Color: "red"}, protocol.Need{Version: protocol.Release0_3, Feature: "color"}},
		"\x00\x00\x01\x00\xc8\x01\x01\x01t":            {sample{Tags: []string{"t"}}, protocol.Need{Version: protocol.Release0_3 + 1, Feature: "tags"}},
		"\x00\x00\x01\x00\x01\x03red\xc8\x01\x01\x01t": {sample{Color: "red", Tags: []string{"t"}}, protocol.Need{Version: protocol.Release0_3 + 1, Feature: "tags"}},
	} {
		if got, need := encode(c.value, nil); string(got) != want || need != c.need {
			t.Errorf("%+v is %q and needs %+v, want %q and %+v", c.value, got, need, want, c.need)
		}
		if got, err := decode([]byte(want), nil); err != nil || !reflect.DeepEqual(got, c.value) {
			t.Errorf("%q is %+v, %v, want %+v", want, got, err, c.value)
		}
	}
}

func TestUnknownRepeatedAndMisorderedTagsAreMalformed(t *testing.T) {
	for _, tagged := range []string{"\x02\x01x", "\x01\x01x\x01\x01x", "\xc8\x01\x00\x01\x01x", "\x01", "\x00", "\xc8"} {
		if s, err := decode([]byte("\x00\x00\x01\x00"+tagged), nil); !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("%q is %+v, %v", tagged, s, err)
		}
	}
}

func TestOptionalPanicsOnAReusedTagOrAnOldProtocol(t *testing.T) {
	for tag, version := range map[uint64]int{1: protocol.Release0_3, 2: protocol.Records} {
		func() {
			defer func() { _ = recover() }()
			var c Coder
			c.Optional(1, protocol.Release0_3, "first", false)
			c.Optional(tag, version, "second", false)
			t.Errorf("tag %d with protocol %d is accepted", tag, version)
		}()
	}
}

// A testCipher inverts all bits, or fails.
type testCipher struct{ err error }

func (c testCipher) Seal(data []byte) ([]byte, bool, error) {
	stored, err := c.Open(data)
	return stored, true, err
}

func (c testCipher) Open(stored []byte) (data []byte, err error) {
	for _, b := range stored {
		data = append(data, ^b)
	}
	return data, c.err
}

func TestSecretFieldsNeedTheCipherAndTheOthersDoNot(t *testing.T) {
	want := sample{Name: "name", Password: "password", Color: "red"}
	data, _ := encode(want, testCipher{})
	if bytes.Contains(data, []byte(want.Password)) {
		t.Errorf("%q has the secret in clear text", data)
	}
	if got, err := decode(data, testCipher{}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("with the cipher: %+v, %v", got, err)
	}
	if got, err := decode(data, nil); err != nil || !reflect.DeepEqual(got, sample{Name: "name", Color: "red"}) {
		t.Errorf("without the cipher: %+v, %v", got, err)
	}
	broken := testCipher{errors.New("no key")}
	for _, c := range []Coder{Encoder(nil, broken), Decoder(data, broken)} {
		new(sample).fields(&c)
		if _, err := c.Finish(); err != broken.err {
			t.Errorf("error %v, want the cipher's", err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, cipher := range []Cipher{nil, testCipher{}} {
		data, _ := encode(sample{"name", "password", "red", []string{"a", ""}, -7}, cipher)
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		want, err := decode(data, testCipher{})
		if err != nil {
			return
		}
		data, _ = encode(want, nil)
		if got, err := decode(data, nil); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v became %+v, %v", want, got, err)
		}
	})
}
