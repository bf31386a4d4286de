package oauth

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/transport"
)

const (
	masked = "***"

	// pieceBytes is the length from which a part of a secret is masked. Servers shorten what they repeat.
	pieceBytes = 8

	// minInnerBytes is the length from which a secret is also masked inside a word.
	minInnerBytes = 4

	maxMaskedBytes = 4096 // of a text; the rest is dropped
)

// A mask removes secrets from a token server's words. An attempt's error is stored without encryption,
// and every reader sees it.
type mask struct {
	pieces map[string]bool // folded: all runs of pieceBytes in the secrets, and the shorter secrets whole
}

func newMask(secrets []string) mask {
	m := mask{map[string]bool{}}
	for _, secret := range secrets {
		for _, form := range []string{unprintable.ReplaceAllString(secret, " "), unescape(secret)} {
			form = strings.TrimSpace(fold(form))
			for i := range max(len(form)-pieceBytes, 0) + 1 {
				m.pieces[form[i:min(i+pieceBytes, len(form))]] = true
			}
		}
	}
	return m
}

var (
	unprintable = regexp.MustCompile(`[^ -~]+`)
	escape      = regexp.MustCompile(`%[[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\["\\/'nrt]`)
	encodedWord = regexp.MustCompile(`[\w+/-]{4,}=*`)
	tokenLike   = regexp.MustCompile(`[\w.~+/=%-]{40,}`)
)

// unescape returns printable ASCII without the escapes of URLs, JSON and HTML, which may be nested.
func unescape(text string) string {
	for range 3 {
		text = escape.ReplaceAllStringFunc(html.UnescapeString(text), func(e string) string {
			if len(e) == 2 {
				return strings.NewReplacer("n", "\n", "r", "\r", "t", "\t").Replace(e[1:])
			}
			code, _ := strconv.ParseUint(strings.TrimLeft(e, `%\u`), 16, 16)
			return string(rune(code))
		})
	}
	return unprintable.ReplaceAllString(text, " ")
}

// fold removes the differences of case and of form encoding from ASCII, and keeps its length.
func fold(text string) string { return strings.ToLower(strings.ReplaceAll(text, "+", " ")) }

// find reports for each byte of an ASCII text whether it belongs to a secret.
func (m mask) find(text string) []bool {
	text = fold(text)
	isSecret := make([]bool, len(text))
	inWord := func(i int) bool {
		return i >= 0 && i < len(text) && (text[i] >= 'a' && text[i] <= 'z' || text[i] >= '0' && text[i] <= '9')
	}
	for start := range len(text) {
		for end := start + 1; end <= min(start+pieceBytes, len(text)); end++ {
			if m.pieces[text[start:end]] && (end-start >= minInnerBytes || !inWord(start-1) && !inWord(end)) {
				for i := start; i < end; i++ {
					isSecret[i] = true
				}
			}
		}
	}
	return isSecret
}

// isEncodedIn reports whether a word has a secret in base64 or hex, from any of its first characters on.
func (m mask) isEncodedIn(word string) bool {
	word = strings.NewReplacer("-", "+", "_", "/", "=", "").Replace(word)
	for skip := range min(4, len(word)) {
		fromBase64, _ := base64.RawStdEncoding.DecodeString(word[skip:])
		fromHex, _ := hex.DecodeString(word[skip:])
		for _, decoded := range [][]byte{fromBase64, fromHex} {
			// Any word decodes to some bytes, among which a very short secret occurs by chance.
			found := len(slices.DeleteFunc(m.find(unescape(string(decoded))), func(is bool) bool { return !is }))
			if found >= minInnerBytes || found > 0 && skip == 0 && !unprintable.Match(decoded) {
				return true
			}
		}
	}
	return false
}

// apply returns text as printable ASCII, with each secret masked.
func (m mask) apply(text string) string {
	text = unescape(text[:min(len(text), maxMaskedBytes)])
	isSecret := m.find(text)
	for _, at := range encodedWord.FindAllStringIndex(text, -1) {
		if m.isEncodedIn(text[at[0]:at[1]]) {
			for i := at[0]; i < at[1]; i++ {
				isSecret[i] = true
			}
		}
	}
	var shown []byte
	for i := range len(text) {
		if !isSecret[i] {
			shown = append(shown, text[i])
		} else if i == 0 || !isSecret[i-1] {
			shown = append(shown, masked...)
		}
	}
	return string(shown)
}

// reason is apply, which also masks whatever looks like a token, such as an assertion.
func (m mask) reason(text string) string {
	return strings.TrimSpace(tokenLike.ReplaceAllString(m.apply(text), masked))
}

// location returns where a redirect leads. It omits the query and the like, which often repeat the request.
func (m mask) location(tokenURL, location string) string {
	to, err := url.Parse(tokenURL)
	if err == nil {
		to, err = to.Parse(location)
	}
	if err != nil {
		return "an invalid URL"
	}
	path, _, _ := strings.Cut(to.Path, ";")
	segments := strings.Split(m.apply(to.Scheme+"://"+to.Host+path), "/")
	for i := 3; i < len(segments); i++ {
		segments[i] = tokenLike.ReplaceAllString(segments[i], masked)
	}
	text := strings.Join(segments, "/")
	return text[:min(len(text), 200)]
}

// minHiddenBytes is the length from which a token cannot occur in a response by chance.
const minHiddenBytes = 16

// HideIn overwrites the token where a receiver's response repeats it, as Spring's errors do.
func (t *Token) HideIn(res *transport.Result) {
	token := []byte(strings.TrimPrefix(t.Authorization, "Bearer "))
	if len(token) < minHiddenBytes {
		return
	}
	hide := func(text []byte) {
		for i := bytes.Index(text, token); i >= 0; i = bytes.Index(text, token) {
			text = text[i+copy(text[i:], bytes.Repeat([]byte("*"), len(token))):]
		}
	}
	hide(res.Body)
	hide(res.Headers)
	if res.Response == nil {
		return
	}
	hide(res.Response.Body)
	for _, values := range res.Response.Header {
		for i, value := range values {
			values[i] = strings.ReplaceAll(value, string(token), masked)
		}
	}
}
