package harness

import (
	"fmt"
	"math/bits"
	"strconv"
	"sync/atomic"
)

// MaxSequence bounds the numbers in a SequenceSet, which takes one bit for each. At
// 100,000 sends a second they last for eleven minutes.
const MaxSequence = 1 << 26

// A SequenceSet is a set of numbers below MaxSequence. Any number of goroutines may add
// to it. Its memory is untouched until used, so that an empty range costs none.
type SequenceSet struct{ words []atomic.Uint64 }

// NewSequenceSet returns an empty set.
func NewSequenceSet() *SequenceSet {
	return &SequenceSet{words: make([]atomic.Uint64, MaxSequence/64)}
}

// Add adds n, which must be below MaxSequence, and reports whether it was absent.
func (s *SequenceSet) Add(n uint32) bool {
	bit := uint64(1) << (n % 64)
	return s.words[n/64].Or(bit)&bit == 0
}

// Export returns a copy that ends with the largest number in the set.
func (s *SequenceSet) Export() Sequences {
	last := len(s.words)
	for last > 0 && s.words[last-1].Load() == 0 {
		last--
	}
	var out Sequences
	for i := range s.words[:last] {
		out = append(out, s.words[i].Load())
	}
	return out
}

// Sequences is a copy of a SequenceSet, to be compared or sent to another process.
// Number n is bit n%64 of word n/64.
type Sequences []uint64

// Has reports whether n is in s.
func (s Sequences) Has(n uint32) bool { return int(n/64) < len(s) && s[n/64]&(1<<(n%64)) != 0 }

// CountMissing counts the numbers in s that other lacks.
func (s Sequences) CountMissing(other Sequences) (count uint64) {
	for i, w := range s {
		if i < len(other) {
			w &^= other[i]
		}
		count += uint64(bits.OnesCount64(w))
	}
	return count
}

// Union returns the numbers that are in s or in other. It may change s.
func (s Sequences) Union(other Sequences) Sequences {
	for i, w := range other {
		if i == len(s) {
			s = append(s, 0)
		}
		s[i] |= w
	}
	return s
}

// CountFrom counts the numbers in s that are n or larger.
func (s Sequences) CountFrom(n uint64) (count uint64) {
	for i, w := range s {
		switch first := uint64(i) * 64; {
		case first+64 <= n:
			continue
		case first < n:
			w &= ^uint64(0) << (n - first)
		}
		count += uint64(bits.OnesCount64(w))
	}
	return count
}

const hexDigits = 16 // digits per word

// MarshalText encodes the words as hexadecimal digits.
func (s Sequences) MarshalText() ([]byte, error) {
	out := make([]byte, 0, hexDigits*len(s))
	for _, w := range s {
		out = fmt.Appendf(out, "%016x", w)
	}
	return out, nil
}

// UnmarshalText is the inverse of MarshalText.
func (s *Sequences) UnmarshalText(text []byte) error {
	if len(text)%hexDigits != 0 || len(text) > MaxSequence/64*hexDigits {
		return fmt.Errorf("harness: a sequence set has an invalid length of %d hexadecimal digits", len(text))
	}
	*s = make(Sequences, len(text)/hexDigits)
	for i := range *s {
		w, err := strconv.ParseUint(string(text[hexDigits*i:hexDigits*(i+1)]), 16, 64)
		if err != nil {
			return fmt.Errorf("harness: word %d of a set: %w", i, err)
		}
		(*s)[i] = w
	}
	return nil
}
