package pasted

import (
	"strings"
	"testing"
)

func TestLinkFindsURL(t *testing.T) {
	const url = "https://x.example/a_(b)?c=1&d=2"
	for _, form := range []string{
		"U", "\ufeff U\r\n", "<U>", `"U"`, "'U'", "“U”", "„U“", "« U »", "`U`", `"<U>"`, "< U >",
		"<U|U>", "<U|our hook>", "<U|x.example/a_…>", "[hook](U)", "[U](U)", "[hook](<U>)", `[hook](U "title")`,
	} {
		if got, err := Link(strings.ReplaceAll(form, "U", url)); got != url || err != nil {
			t.Errorf("%q: %q, %v", form, got, err)
		}
	}
	for _, text := range []string{"https://x.example/a|b>", `https://x.example/"`, "https://x.example/?a&amp;b", "[::1]:80", "<"} {
		if got, err := Link(text); got != text || err != nil {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestLinkRefusesTwoMeanings(t *testing.T) {
	for text, want := range map[string]string{
		"<https://x.example/?ids=1|2>":               "'|' at position 26",
		"<https://x.example/?a&amp;b>":               "'&' at position 22",
		"<https://x.example/|https://y.example/>":    "leads to another",
		"[https://y.example/a](https://x.example/a)": "leads to another",
	} {
		if got, err := Link(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
}
