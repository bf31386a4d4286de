package envvar

import (
	"errors"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/harepost/harepost/internal/pasted"
)

// A Kind says which characters can belong to a setting.
type Kind int

// The kinds of settings. The last three keep their bytes.
const (
	Word   Kind = iota // a number, address or choice, which has no quotes, comment or reference
	URL                // a Word whose password, path and query may have a "$"
	Path               // a Word that may have a "#"
	Name               // any text without quotes around it
	Text               // any text, such as a payload
	Token              // a secret whose reader ignores white space around it
	Secret             // a secret of which every byte counts
)

// A Rule reads one setting.
type Rule struct {
	Kind      Kind
	Separator string // between the items of a list; empty for a single value
	Parsed    bool   // a shell or the config file has removed any comment
}

// The errors of Read. Each completes a sentence that begins with the setting's name.
var (
	ErrTilde = errors.New("begins with ~, which only a shell expands: write the whole path")

	errQuote     = errors.New("has a quotation mark without a partner, or text outside its quotes: write the value without quotes")
	errReference = errors.New("has a reference such as $NAME, ${NAME} or $(NAME) that was not expanded: write the value itself")
	errNumber    = errors.New("has a # that may begin a comment or belong to the path: remove the comment, or put the path in quotes")
)

// reference matches the variables of shells, Kubernetes and Windows. Without brackets it demands a whole
// part of the value, because a "$" is common in passwords.
var reference = regexp.MustCompile(`\$[{(][A-Za-z_]|(^|[/:=,.-])\$[A-Z_][A-Z0-9_]+\b|^\$[A-Za-z_]\w*(/|$)|^%[A-Za-z_]\w+%(\\|/|$)`)

// Read returns the value that text stands for. A warning completes a sentence as an error does.
func (r Rule) Read(text string) (value, warning string, err error) {
	switch r.Kind {
	case Text:
		if isQuoted(text) {
			warning = "has quotes around it, which count as a part of the text"
		}
		return text, warning, nil
	case Token, Secret:
		return r.readSecret(text)
	}
	bare, comment := r.cutComment(text)
	if r.Kind == Name && !isQuoted(bare) && comment != "" {
		return pasted.Trim(text), "has a #, which counts as a part of the value: put a comment on a line of its own", nil
	}
	value, err = r.unquoteItems(bare)
	switch {
	case err != nil && r.Kind == Name:
		return pasted.Trim(text), "has a quotation mark at one end, which counts as a part of the value", nil
	case err != nil:
		return text, "", err
	case r.Kind == Path && len(comment) > 1 && !isComment(comment) && !isQuoted(bare):
		return text, "", errNumber
	case r.Kind == Name && reference.MatchString(value), r.Kind == URL && reference.MatchString(value) && !reference.MatchString(hostOf(value)):
		return value, "seems to have a reference such as $NAME, ${NAME} or $(NAME) that was not expanded, and is used as it is", nil
	case reference.MatchString(value):
		return text, "", errReference
	case r.Kind == Path && (value == "~" || strings.HasPrefix(value, "~/") || strings.HasPrefix(value, `~\`)):
		return value, "", ErrTilde
	}
	return value, "", nil
}

// readSecret keeps the bytes, because tokens and stored data depend on them. The exception is an empty
// pair of quotes, which anyone could guess.
func (r Rule) readSecret(text string) (value, warning string, _ error) {
	bare, comment := r.cutComment(text)
	trimmed := strings.TrimSpace(text)
	var flaw string
	switch bare = pasted.Trim(bare); {
	case bare == `""` || bare == "''":
		return "", "is an empty pair of quotes, and counts as not set", nil
	case isQuoted(bare):
		flaw = "quotes around it, which count"
	case hasStrayQuote(bare):
		flaw = "a quotation mark at one end, which counts"
	case comment != "":
		flaw = "what looks like a comment, which counts"
	case reference.MatchString(text):
		flaw = "what looks like a reference that was not expanded, which counts"
	case trimmed != pasted.Trim(text), r.Kind == Secret && trimmed != text && !strings.Contains(trimmed, "\n"): // a PEM key ends with a line break
		flaw = "white space or an invisible character at one end, which counts"
	default:
		return text, "", nil
	}
	return text, "has " + flaw + " as a part of the secret: if that is a mistake, correct it wherever the secret is used", nil
}

// cutComment splits text before the first "#" that follows white space and is not in quotes.
func (r Rule) cutComment(text string) (before, comment string) {
	if r.Parsed {
		return text, ""
	}
	var open rune
	previous := ' '
	for i, c := range text {
		switch {
		case open != 0:
			if c == open || open >= utf8.RuneSelf && pasted.IsQuote(c) {
				open = 0
			}
		case pasted.IsQuote(c) && (previous == ',' || pasted.IsInvisible(previous)):
			open = c
		case c == '#' && pasted.IsInvisible(previous) && (i > 0 || isComment(text)):
			return text[:i], text[i:]
		}
		previous = c
	}
	return text, ""
}

// isComment reports whether text begins with a "#" that stands alone, unlike the "#" in "disk #2".
func isComment(text string) bool { return strings.Fields(text)[0] == "#" }

// unquoteItems removes the quotes around a value, or around each of its items.
func (r Rule) unquoteItems(text string) (string, error) {
	separator := r.Separator
	switch whole, err := unquote(text); {
	case err == nil && separator == "":
		return whole, nil
	case err == nil:
		text = whole
	case separator == "" && r.Kind != Word && r.Kind != Name:
		return "", err
	case separator == "":
		separator = "," // some lists are strings
	}
	items := strings.Split(text, separator)
	if separator == " " {
		items = strings.Fields(text)
	}
	for i := range items {
		var err error
		if items[i], err = unquote(items[i]); err != nil {
			return "", err
		}
	}
	return strings.Join(items, separator), nil
}

func unquote(text string) (string, error) {
	text = pasted.Trim(text)
	inner := pasted.Unquote(text)
	first, _ := utf8.DecodeRuneInString(text)
	if hasStrayQuote(inner) || inner != text && strings.ContainsRune(inner, first) {
		return "", errQuote
	}
	return inner, nil
}

func isQuoted(text string) bool { return pasted.Unquote(text) != pasted.Trim(text) }

// hasStrayQuote reports whether text begins with a quotation mark, or ends with one that has no partner.
func hasStrayQuote(text string) bool {
	first, _ := utf8.DecodeRuneInString(strings.TrimPrefix(text, `\`))
	last, _ := utf8.DecodeLastRuneInString(text)
	marks := 0
	for _, c := range text {
		if pasted.IsQuote(c) {
			marks++
		}
	}
	return pasted.IsQuote(first) || pasted.IsQuote(last) && marks%2 == 1
}

// hostOf returns the host and port of a URL, which need not be valid.
func hostOf(url string) string {
	if _, rest, found := strings.Cut(url, "://"); found {
		url = rest
	}
	if end := strings.IndexAny(url, "/?"); end >= 0 {
		url = url[:end]
	}
	return url[strings.LastIndexByte(url, '@')+1:]
}
