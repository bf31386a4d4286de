package pasted

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// IsInvisible reports whether r is white space, a control character or a mark without width.
// Variation selectors and tags do not count, because they end an emoji.
func IsInvisible(r rune) bool {
	const firstTag = 0xe0000
	return unicode.IsSpace(r) || unicode.IsControl(r) ||
		r < firstTag && unicode.In(r, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point) &&
			!unicode.Is(unicode.Prepended_Concatenation_Mark, r)
}

// Trim returns text without invisible characters at its ends. It keeps a joiner that ends a word, as in Malayalam.
func Trim(text string) string {
	if text == "" || isVisibleASCII(text[0]) && isVisibleASCII(text[len(text)-1]) {
		return text
	}
	text = strings.TrimLeftFunc(text, IsInvisible)
	end := len(strings.TrimRightFunc(text, IsInvisible))
	last, _ := utf8.DecodeLastRuneInString(text[:end])
	if next, size := utf8.DecodeRuneInString(text[end:]); joins(last, next) {
		end += size
	}
	return text[:end]
}

func isVisibleASCII(c byte) bool { return ' ' < c && c < 0x7f }

// quotes has the quotation marks of keyboards, word processors and Markdown. Any two of them count
// as a pair, because languages differ in which one opens.
const quotes = "\"'`“”„‘’‚«»‹›"

// IsQuote reports whether r is a quotation mark.
func IsQuote(r rune) bool { return strings.ContainsRune(quotes, r) }

// Unquote is like Trim, and also removes the quotation marks around text.
func Unquote(text string) string {
	for {
		text = Trim(text)
		first, start := utf8.DecodeRuneInString(text)
		if unicode.IsLetter(first) || !IsQuote(first) {
			return text
		}
		last, size := utf8.DecodeLastRuneInString(text[start:])
		if !IsQuote(last) {
			return text
		}
		text = text[start : len(text)-size]
	}
}

// TokenFlaw explains what came with a token that was refused, or returns "".
func TokenFlaw(token string) string {
	word, _, _ := strings.Cut(strings.ToLower(token), " ")
	switch {
	case word == "bearer" || word == "authorization:":
		return `the token itself begins with "Bearer" or "Authorization:"; give the token alone`
	case Unquote(token) != token:
		return "the token has quotes or an invisible character around it; give the token alone"
	}
	return ""
}

// names has the characters that a reader cannot recognize between quotation marks.
var names = map[rune]string{
	'\t': "a tab", '\n': "a line break", '\r': "a line break", ' ': "a space", '\\': "a backslash",
	'"': "a quotation mark", '\'': "a single quote", '`': "a backtick",
	'“': "a curly quote", '”': "a curly quote", '„': "a curly quote", '‘': "a curly quote", '’': "a curly quote",
	'\u00a0': "a no-break space", '\u202f': "a no-break space", '\u00ad': "a soft hyphen",
	'\u200b': "a zero-width space", '\ufeff': "a byte order mark", '–': "a long dash", '—': "a long dash",
}

// Name returns the first character of text in words, such as "a no-break space (U+00A0)".
func Name(text string) string {
	r, size := utf8.DecodeRuneInString(text)
	name, known := names[r]
	switch {
	case r == utf8.RuneError && size == 1:
		return fmt.Sprintf("a byte that is not UTF-8 (0x%02X)", text[0])
	case known && r < utf8.RuneSelf:
		return name
	case known:
	case unicode.IsControl(r):
		name = "a control character"
	case unicode.Is(unicode.Bidi_Control, r):
		name = "a direction mark"
	case IsInvisible(r):
		name = "an invisible character"
	case r < utf8.RuneSelf:
		return strconv.QuoteRune(r)
	default:
		name = strconv.QuoteRune(r)
	}
	return fmt.Sprintf("%s (%U)", name, r)
}

// At names the character at a byte offset of text, as in "a space at position 7". Positions count
// characters from 1.
func At(text string, offset int) string {
	return Name(text[offset:]) + " at position " + strconv.Itoa(utf8.RuneCountInString(text[:offset])+1)
}
