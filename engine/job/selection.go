package job

import (
	"encoding/binary"
	"strings"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/wire"
)

// The flags in the stored kind of a selection.
const (
	byCustomerFlag = 1 << 7
	hasTagFlag     = 1 << 6
)

func appendSelection(dst []byte, s *fanout.Selection) []byte {
	kind := byte(s.Kind)
	if s.ByCustomer {
		kind |= byCustomerFlag
	}
	if s.Tag != "" {
		kind |= hasTagFlag
	}
	dst = append(append(append(dst, kind), s.App[:]...), s.Endpoint[:]...)
	dst = appendTime(appendTime(dst, s.Since), s.Until)
	dst = wire.AppendString(wire.AppendStrings(dst, s.EventTypes), s.Channel)
	if s.Tag != "" {
		dst = wire.AppendString(dst, s.Tag)
	}
	return appendOptional(appendOptional(dst, s.Status), s.StatusClass)
}

// readSelection decodes a selection. The result does not alias r's input.
func readSelection(r *wire.Reader) *fanout.Selection {
	kind := r.Byte()
	s := &fanout.Selection{Kind: fanout.SelectionKind(kind &^ (byCustomerFlag | hasTagFlag)), ByCustomer: kind&byCustomerFlag != 0}
	if s.Kind < fanout.Failed || s.Kind > fanout.Stored {
		r.Fail()
	}
	copy(s.App[:], r.Fixed(len(s.App)))
	copy(s.Endpoint[:], r.Fixed(len(s.Endpoint)))
	s.Since, s.Until = readTime(r), readTime(r)
	for n := r.Int(len(r.Rest())); n > 0 && r.Err() == nil; n-- {
		s.EventTypes = append(s.EventTypes, strings.Clone(r.String()))
	}
	s.Channel = strings.Clone(r.String())
	if kind&hasTagFlag != 0 {
		s.Tag = strings.Clone(r.String())
	}
	s.Status, s.StatusClass = readOptional[fanout.Status](r, 255), readOptional[int](r, 900)
	return s
}

func appendOptional[T ~int | ~uint8](dst []byte, n *T) []byte {
	if dst = wire.AppendBool(dst, n != nil); n == nil {
		return dst
	}
	return binary.AppendUvarint(dst, uint64(*n))
}

func readOptional[T ~int | ~uint8](r *wire.Reader, limit int) *T {
	if !r.Bool() {
		return nil
	}
	return new(T(r.Int(limit)))
}
