package pasted

import "testing"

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

func TestTokenLosesQuotesAndScheme(t *testing.T) {
	for text, want := range map[string]string{
		"k": "k", " k\n": "k", `"k"`: "k", "“k”": "k", "```\nk\n```": "k", "Bearer k": "k", "bearer\u00a0Bearer  'k'": "k",
		"'Authorization: Bearer k'": "k", "Bearerk": "Bearerk", "Bearer": "Bearer", `"k`: `"k`, `"`: `"`, "": "",
	} {
		if got := Token(text); got != want {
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
