package pasted

import (
	"strings"
	"testing"
)

func TestTrimRemovesOnlyInvisibleEnds(t *testing.T) {
	for _, end := range []string{" ", "\t", "\r\n", "\x00", "\u00a0", "\u00ad", "\u200b", "\u200e", "\u202a", "\u202f", "\u2060", "\u2069", "\u3000", "\u3164", "\ufeff"} {
		if want := "a" + end + "é"; Trim(end+want+end+" ") != want {
			t.Errorf("%+q is not trimmed at the ends alone", end)
		}
	}
	for _, text := range []string{"", "❤\ufe0f", "🏴\U000e0067\U000e007f", "e\u0301", "\xa0a\xff", `"a"`} {
		if got := Trim(text); got != text {
			t.Errorf("%+q becomes %+q", text, got)
		}
	}
}

func TestTokenFlawNamesWhatCameWithIt(t *testing.T) {
	for text, want := range map[string]string{
		"Bearer k": "Bearer", "Authorization: Bearer k": "Authorization", `"k"`: "quotes", "\u200bk": "invisible", "k": "", "Bearerk": "", `k"k`: "", "": "",
	} {
		if got := TokenFlaw(text); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestAtNamesCharacterAndPosition(t *testing.T) {
	for text, want := range map[string]string{
		" ": "a space", "\u00a0": "a no-break space (U+00A0)", "\u200f": "a direction mark (U+200F)", "*": "'*'",
		"\x01": "a control character (U+0001)", "\u2060": "an invisible character (U+2060)", "／": "'／' (U+FF0F)",
		"\xff": "a byte that is not UTF-8 (0xFF)",
	} {
		if got := At("éa"+text+"b", len("éa")); got != want+" at position 3" {
			t.Errorf("%+q: %s", text, got)
		}
	}
}
