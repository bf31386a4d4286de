// Package jsonscan splits JSON objects and arrays into their values without validating them. The
// forwarder and the generator use it instead of a parser, because their CPU time is the reference
// for all speed figures.
package jsonscan

import (
	"bytes"
	"fmt"
)

// EachMember calls member with the quoted name and the raw value of each member of an object.
func EachMember(object []byte, member func(name, value []byte) error) error {
	s := scanner{data: object}
	if err := s.expect('{'); err != nil {
		return err
	}
	for first := true; ; first = false {
		c, err := s.peek()
		if err != nil || c == '}' {
			return err
		}
		if !first {
			if err := s.expect(','); err != nil {
				return err
			}
		}
		name, err := s.value()
		if err != nil {
			return err
		}
		if err := s.expect(':'); err != nil {
			return err
		}
		value, err := s.value()
		if err != nil {
			return err
		}
		if err := member(name, value); err != nil {
			return err
		}
	}
}

// EachElement calls element with the index and the raw value of each element of an array.
func EachElement(array []byte, element func(i int, value []byte) error) error {
	s := scanner{data: array}
	if err := s.expect('['); err != nil {
		return err
	}
	for i := 0; ; i++ {
		if c, err := s.peek(); err != nil || c == ']' {
			return err
		}
		if i > 0 {
			if err := s.expect(','); err != nil {
				return err
			}
		}
		item, err := s.value()
		if err != nil {
			return err
		}
		if err := element(i, item); err != nil {
			return err
		}
	}
}

// A scanner finds the boundaries of JSON values.
type scanner struct {
	data []byte
	at   int
}

func (s *scanner) fault() error {
	return fmt.Errorf("invalid JSON at byte %d", s.at)
}

// peek skips white space and returns the next byte without consuming it.
func (s *scanner) peek() (byte, error) {
	for ; s.at < len(s.data); s.at++ {
		switch c := s.data[s.at]; c {
		case ' ', '\t', '\n', '\r':
		default:
			return c, nil
		}
	}
	return 0, s.fault()
}

func (s *scanner) expect(want byte) error {
	if c, err := s.peek(); err != nil || c != want {
		return s.fault()
	}
	s.at++
	return nil
}

// value consumes one value and returns its bytes.
func (s *scanner) value() ([]byte, error) {
	c, err := s.peek()
	if err != nil {
		return nil, err
	}
	start := s.at
	switch c {
	case '"':
		err = s.skipString()
	case '{', '[':
		err = s.skipNested()
	default:
		err = s.skipWord()
	}
	return s.data[start:s.at], err
}

func (s *scanner) skipString() error {
	for s.at++; s.at < len(s.data); s.at++ {
		switch s.data[s.at] {
		case '"':
			s.at++
			return nil
		case '\\':
			s.at++
		}
	}
	return s.fault()
}

// skipNested consumes an object or array by counting brackets outside strings.
func (s *scanner) skipNested() error {
	depth := 0
	for s.at < len(s.data) {
		switch s.data[s.at] {
		case '"':
			if err := s.skipString(); err != nil {
				return err
			}
			continue
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
		s.at++
		if depth == 0 {
			return nil
		}
	}
	return s.fault()
}

// skipWord consumes a number, true, false or null.
func (s *scanner) skipWord() error {
	start := s.at
	for s.at < len(s.data) && bytes.IndexByte([]byte(",:{}[]\" \t\r\n"), s.data[s.at]) < 0 {
		s.at++
	}
	if s.at == start {
		return s.fault()
	}
	return nil
}
