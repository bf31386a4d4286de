package pasted

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// innerMarks are the invisible characters that word processors and formatted dates put within a text:
// the soft hyphen, the zero-width space, the joiners, and the direction marks that override nothing.
const innerMarks = "\u00ad\u200b\u200c\u200d\u2060\u061c\u200e\u200f"

// IndexRefused returns the offset of the first character that a key, label, name or description must
// not have, or -1. A space is refused at either end, where an HTTP header or a form would lose it.
// A character that Go's tables lack is accepted, because it may be a new emoji.
func IndexRefused(text string) int {
	var before rune
	for i, r := range text {
		isInner := i > 0 && i+utf8.RuneLen(r) < len(text)
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(text[i:], "\ufffd"): // not UTF-8
			return i
		case r != ' ' && unicode.IsPrint(r):
		case isInner && (unicode.Is(unicode.Zs, r) || strings.ContainsRune(innerMarks, r)):
		case IsHidden(before, r), unicode.In(r, unicode.Zs, unicode.Co, unicode.Noncharacter_Code_Point):
			return i
		}
		before = r
	}
	return -1
}

// IsHidden reports whether a reader cannot see r after the character before: a control character, a
// bidirectional override, or a zero-width character that makes different strings look the same.
func IsHidden(before, r rune) bool {
	return unicode.IsControl(r) || unicode.In(r, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Other_Default_Ignorable_Code_Point) && !joins(before, r)
}

// joins reports whether r is a part of the word or emoji before it: a joiner, or a tag of a flag.
func joins(before, r rune) bool {
	isTag := func(r rune) bool { return r >= 0xe0020 && r <= 0xe007f }
	return unicode.Is(unicode.Join_Control, r) && before >= utf8.RuneSelf && !IsInvisible(before) ||
		isTag(r) && (before == '🏴' || isTag(before))
}
