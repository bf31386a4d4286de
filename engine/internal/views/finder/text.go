package finder

import (
	"bytes"
	"encoding/binary"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/idna"

	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/internal/pasted"
)

// A text is what a user searches for. Only one goroutine may use it.
type text struct {
	typed  string // without the quotes and spaces around it
	phrase []byte // folded, with single spaces
	words  []word
	link   *link // nil unless the text could be a host or a URL

	fields [3][]byte // scratch: the folded fields of the current object
}

// A word is a part of a text between spaces.
type word struct {
	forms  []string // without the punctuation around it, and with it if it has any
	folded []byte   // the first form
}

// A link is a text as a host or URL, normalized like an endpoint's.
type link struct {
	scheme, host, port string // only host is required
	rest               string // the path and query, without a last slash
	folded             []byte // all but the scheme
}

func parse(typed string) text {
	t := text{typed: pasted.Unquote(typed)}
	parts := strings.Fields(t.typed)
	t.phrase = appendFolded(nil, strings.Join(parts, " "))
	for _, part := range parts[:min(len(parts), search.MaxWords)] {
		part = pasted.Trim(part)
		if bare := strings.TrimFunc(part, surroundsWord); bare != "" {
			t.words = append(t.words, word{slices.Compact([]string{bare, part}), appendFolded(nil, bare)})
		} else if len(parts) == 1 && part != "" {
			t.words = append(t.words, word{[]string{part}, appendFolded(nil, part)})
		}
	}
	if len(parts) == 1 && len(t.words) == 1 {
		t.link = parseLink(strings.Trim(parts[0], "<>.,;"))
	}
	return t
}

// terms returns the text and its words, as they could be marks of a request.
func (t *text) terms() (terms search.Terms) {
	terms.Add(t.typed, true)
	for _, w := range t.words {
		for _, form := range w.forms {
			terms.Add(form, len(t.words) == 1)
		}
	}
	return terms
}

func surroundsWord(r rune) bool { return r == '`' || r == '<' || r == '>' || unicode.IsPunct(r) }

// parseLink drops the user name and password, which no search may compare.
func parseLink(address string) *link {
	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.Scheme == "" && u.User != nil { // the last is an email address
		return nil
	}
	l := &link{scheme: u.Scheme, host: strings.ToLower(u.Hostname()), port: u.Port(), rest: strings.TrimSuffix(u.RequestURI(), "/")}
	if ascii, err := idna.ToASCII(l.host); err == nil {
		l.host = ascii
	}
	authority := l.host
	if strings.Contains(authority, ":") {
		authority = "[" + authority + "]"
	}
	if l.port != "" && !(l.port == "443" && l.scheme != "http") && !(l.port == "80" && l.scheme != "https") {
		authority += ":" + l.port
	}
	l.folded = appendFolded(nil, authority+l.rest)
	return l
}

// appendFolded appends s in the form in which texts are compared, without regard to case. It is most
// of a scan's own work, so it converts eight ASCII characters at a time.
func appendFolded(dst []byte, s string) []byte {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	start := len(dst)
	dst = append(append(dst, s...), 0, 0, 0, 0, 0, 0, 0)
	for rest := dst[start:]; len(rest) >= 8; rest = rest[8:] {
		chars := binary.LittleEndian.Uint64(rest)
		if chars&highBits != 0 {
			dst = dst[:start]
			for _, r := range s {
				dst = utf8.AppendRune(dst, unicode.ToLower(unicode.ToUpper(r)))
			}
			return dst
		}
		// The sums set a byte's high bit from 'A' on, and after 'Z'. Lower case has the bit 0x20.
		isUpper := (chars + ones*(0x80-'A')) &^ (chars + ones*(0x80-'Z'-1)) & highBits
		binary.LittleEndian.PutUint64(rest, chars|isUpper>>2)
	}
	return dst[:start+len(s)]
}

// A field is a text of an object, with the API's name for it.
type field struct{ name, value string }

// match compares the text with up to three fields of an object.
func (t *text) match(fields ...field) match {
	folded := t.fold(fields)
	var best match
	for w := range t.words {
		i := 0
		for i < len(folded) && !bytes.Contains(folded[i], t.words[w].folded) {
			i++
		}
		if i == len(folded) {
			return match{rank: noMatch}
		}
		best = match{partial, fields[i].name}
	}
	for i, value := range folded {
		if bytes.Equal(value, t.phrase) || len(t.words) == 1 && bytes.Equal(value, t.words[0].folded) {
			return match{exact, fields[i].name}
		}
		if best.rank == partial && bytes.HasPrefix(value, t.phrase) {
			best = match{begins, fields[i].name}
		}
	}
	return best
}

func (t *text) fold(fields []field) [][]byte {
	for i, f := range fields {
		t.fields[i] = appendFolded(t.fields[i][:0], f.value)
	}
	return t.fields[:len(fields)]
}

// matchTarget is match for an object that has a URL, which must be the first field.
func (t *text) matchTarget(host string, port uint16, fields ...field) match {
	m := t.match(fields...)
	l := t.link
	if l == nil || m.rank == exact || l.host != host {
		return m
	}
	scheme, rest, _ := bytes.Cut(t.fields[0], []byte("://"))
	switch {
	case l.scheme != "" && l.scheme != string(scheme), l.port != "" && l.port != strconv.Itoa(int(port)):
	case l.rest == "":
		return match{exact, "host"}
	case bytes.Equal(bytes.TrimSuffix(rest, []byte("/")), l.folded):
		return match{exact, "url"}
	case bytes.HasPrefix(rest, l.folded):
		return match{begins, "url"}
	}
	if m.rank == noMatch {
		return match{related, "host"}
	}
	return m
}

// The points with which a word names an application.
const (
	minPartBytes = 3    // a shorter word counts only as a whole field
	wholePoints  = 1000 // for a whole field; a part of one has a point for each byte
)

// score says how well the words name the object of the last call of fold or match, which must have
// had two fields. It ignores the word at the index except.
func (t *text) score(except int) (points int) {
	for i := range t.words {
		switch w := t.words[i].folded; {
		case i == except:
		case bytes.Equal(t.fields[0], w) || bytes.Equal(t.fields[1], w):
			points += wholePoints
		case len(w) >= minPartBytes && (bytes.Contains(t.fields[0], w) || bytes.Contains(t.fields[1], w)):
			points += len(w)
		}
	}
	return points
}

// ids returns the parts of the text that could be ids, such as the ones in a link to the console.
func (t *text) ids() (ids []string) {
	for part := range strings.FieldsFuncSeq(t.typed, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		if prefix, rest, ok := strings.Cut(part, "_"); ok && len(ids) < search.MaxWords {
			ids = append(ids, strings.ToLower(prefix)+"_"+rest)
		}
	}
	return ids
}
