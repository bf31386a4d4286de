package pasted

import (
	"testing"
	"unicode"
)

func TestIndexRefusedFindsWhatIsNoOrdinaryText(t *testing.T) {
	for text, want := range map[string]int{
		"": -1, "a b": -1, "a\u200db": -1, "Donau\u00addampfer": -1, "ก\u200bข": -1, "\ufffd": -1, "1\ufe0f\u20e3": -1, "\U0002ebf0": -1,
		" a": 0, "a ": 1, "\u00a0a": 0, "a\u3000": 1, "a\u200b": 1, "a\u200d": 1, "\u200dé": 0, "é\u200d\u200d": 5,
		"a\tb": 1, "a\x7fb": 1, "a\u0085b": 1, "a\u2028b": 1, "a\u2029b": 1, "a\u202eb": 1, "a\u2066b": 1, "a\ufeffb": 1,
		"é\U000e0041b": 2, "a\ue000b": 1, "a\uffffb": 1, "M\xfcnchen": 1, "a\xe2\x80": 1,
	} {
		if got := IndexRefused(text); got != want {
			t.Errorf("%+q: %d, want %d", text, got, want)
		}
	}
}

func TestPrintableCharacterIsAcceptedAtTheEnds(t *testing.T) {
	for r := '!'; r <= unicode.MaxRune; r++ {
		if unicode.IsPrint(r) && IndexRefused(string(r)) >= 0 {
			t.Fatalf("%U is refused", r)
		}
	}
}
