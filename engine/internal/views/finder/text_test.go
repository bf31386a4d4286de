package finder

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestFoldingAgreesWithUnicodeAtEveryPosition(t *testing.T) {
	for r := range rune(0x180) {
		for before := range 10 {
			text := strings.Repeat("X", before) + string(r) + "yZ"
			want := "kept" + strings.Map(func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }, text)
			if got := appendFolded([]byte("kept"), text); string(got) != want {
				t.Fatalf("%q folds to %q, want %q", text, got, want)
			}
		}
	}
}

// Any text that parse accepts finds an object with that very name.
func FuzzTextMatchesItself(f *testing.F) {
	for _, seed := range []string{"Acme, Inc.", "https://u:p@[::1]:80/a?b#c", "<a|b>", "[a](b)", "- -", "#", "İstanbul", "a\u200b b", "%zz"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		text := parse(typed)
		if text.ids(); utf8.ValidString(typed) && len(text.words) > 0 && text.match(field{"name", text.typed}).rank > partial {
			t.Errorf("%q does not match itself", typed)
		}
	})
}
