package targeturl

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/harepost/harepost/internal/pasted"
)

// ErrScheme is wrapped by the error for a URL that is neither http nor https.
var ErrScheme = errors.New("it does not begin with https://")

// parts are the parts of a URL.
//
// A well-formed URL keeps its text. One with a flaw is repaired as the WHATWG URL Standard does, and
// refused where a browser's reading is only one of several that its writer can have meant.
type parts struct {
	given string // the text as it was given, for the positions in errors
	url   string // the URL in given; the offsets below count from its start

	scheme     string // in lower case
	userInfo   string // with its "@"; "" if there is none
	authority  string // host and port
	rest       string // path and query
	hostAt     int
	restAt     int
	fragmentAt int // 0 if there is none
	repaired   bool
}

// split finds the parts of a URL. It does not check host and port.
func (r *Rules) split(given string) (p parts, err error) {
	p.given, p.url = given, pasted.Trim(given)
	start, err := p.readScheme()
	if err == nil {
		err = p.readAuthority(start)
	}
	if err == nil && len(p.url)-p.hostAt > utf8.UTFMax*r.MaxChars { // bounds the work of a repair
		err = r.errTooLong()
	}
	if err == nil {
		err = p.readRest()
	}
	return p, err
}

// at names the character at an offset of the URL, and its position in the given text.
func (p *parts) at(offset int) string {
	return pasted.At(p.given, strings.Index(p.given, p.url)+offset)
}

// A refusal explains a reason. Clients of /v1 may match the reason's text, so that must not change.
type refusal struct {
	reason      error
	explanation string
}

func (r refusal) Error() string { return r.explanation }
func (r refusal) Unwrap() error { return r.reason }

var (
	errInvalid   = errors.New("it is not a valid URL")
	errSpace     = errors.New("it contains white space or a control character")
	errBackslash = errors.New("it contains a backslash")
	errFragment  = errors.New("it has a fragment")
	errZone      = errors.New("the host is percent-encoded or has a zone")
)

// refuse returns the error for the character at an offset of the URL.
func (p *parts) refuse(offset int, advice string) error {
	reason := errInvalid
	switch c := p.url[offset]; {
	case c <= ' ' || c == 0x7f:
		reason = errSpace
	case c == '\\':
		reason = errBackslash
	case c == '#':
		reason = errFragment
	case c == '%':
		reason = errZone
	}
	return refusal{reason, "it has " + p.at(offset) + advice}
}

// plain returns the URL without credentials and fragment.
func (p *parts) plain() string {
	if !p.repaired && p.userInfo == "" {
		return p.url
	}
	return p.scheme + "://" + p.authority + p.rest
}

// readScheme returns the offset after the scheme and its slashes.
func (p *parts) readScheme() (end int, err error) {
	scheme, after, _ := strings.Cut(p.url, ":")
	// Comparing lengths excludes non-ASCII letters that fold to ASCII.
	switch {
	case len(scheme) == len("https") && strings.EqualFold(scheme, "https"):
		p.scheme = "https"
	case len(scheme) == len("http") && strings.EqualFold(scheme, "http"):
		p.scheme = "http"
	default:
		return 0, p.schemeError(scheme)
	}
	slashes := after[:len(after)-len(strings.TrimLeft(after, `/\`))]
	start := len(scheme) + len(":")
	if len(slashes) > 2 { // as in https://$UNSET/hook, or in escaped JSON
		return 0, refusal{errHostEmpty, "the host is empty: it has " + p.at(start+2) + "; write two slashes and then the host"}
	}
	p.repaired = slashes != "//"
	return len(p.url) - len(after) + len(slashes), nil
}

func (p *parts) schemeError(scheme string) error {
	stray := strings.IndexFunc(scheme, func(r rune) bool { return r >= utf8.RuneSelf || !unicode.IsLetter(r) })
	switch {
	case !strings.Contains(p.url, "//"):
		return fmt.Errorf("%w; write that before the host", ErrScheme)
	case stray >= 0:
		return fmt.Errorf("%w, but has %s: give the URL alone", ErrScheme, p.at(stray))
	}
	return ErrScheme
}

// readAuthority reads the credentials, host and port, which begin at start.
func (p *parts) readAuthority(start int) error {
	p.restAt = start
	for p.hostAt = start; p.restAt < len(p.url) && !endsAuthority(p.url[p.restAt]); p.restAt++ {
		if p.url[p.restAt] == '@' {
			p.hostAt = p.restAt + 1
		}
	}
	p.userInfo, p.authority = p.url[start:p.hostAt], p.url[p.hostAt:p.restAt]
	written, rest := p.authority, p.url[p.restAt:]
	flawed := p.userInfo != "" && escapeUserInfo(p.userInfo) != p.userInfo
	if _, port, found := strings.Cut(written[strings.IndexByte(written, ']')+1:], ":"); found {
		host := written[:len(written)-len(":")-len(port)]
		switch number := strings.TrimLeft(port, "0"); {
		case port == "" && (strings.EqualFold(host, "https") || strings.EqualFold(host, "http")):
			return p.refuse(p.hostAt, ", where a second scheme begins: remove one of them")
		case port == "":
			p.authority = host
		case !isDigits(port):
			flawed = true
		case number != port && number != "":
			p.authority = host + ":" + number
		}
	}
	// If a password has one of the delimiters, a part of it is taken for the host.
	flawed = flawed || p.authority != written
	endsOddly := rest != "" && (flawed || rest[0] == '#' || rest[0] == '\\')
	if endsOddly && strings.Contains(rest, "@") {
		return p.refuse(p.restAt, fmt.Sprintf(", which may end the host or belong to a password: write it as %%%02X in a password, or else the later @ as %%40", rest[0]))
	}
	p.repaired = p.repaired || flawed
	if strings.IndexByte(p.authority, '%') < 0 {
		return nil
	}
	host, port, hasPort := strings.Cut(p.authority, ":")
	host, err := url.PathUnescape(host)
	if err != nil || strings.Contains(port, "%") || strings.ContainsFunc(host, func(r rune) bool { return r < utf8.RuneSelf && isStrayInHost(r) }) {
		return p.refuse(p.hostAt+strings.IndexByte(written, '%'), ", so the host is percent-encoded wrongly or has a zone: write the plain host")
	}
	p.authority, p.repaired = host, true
	if hasPort {
		p.authority += ":" + port
	}
	return nil
}

func endsAuthority(c byte) bool { return c == '/' || c == '?' || c == '#' || c == '\\' }

func isDigits(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < '0' || r > '9' })
}

func isStrayInHost(r rune) bool {
	return !unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) && !strings.ContainsRune(".-_", r)
}

// explain adds the character that makes host or port invalid to their error, if there is one.
func (p *parts) explain(err error) error {
	if !errors.Is(err, errHostChars) && !errors.Is(err, errHostIDNA) && !errors.Is(err, errPortText) {
		return err
	}
	stray := strings.IndexFunc(p.url[p.hostAt:p.restAt], func(r rune) bool { return isStrayInHost(r) && !strings.ContainsRune(":[]%", r) })
	if stray < 0 {
		return err
	}
	if p.url[p.hostAt+stray] <= ' ' {
		return p.refuse(p.hostAt+stray, " in its host: give the URL alone")
	}
	return fmt.Errorf("%w: remove %s", err, p.at(p.hostAt+stray))
}

// escapeSequence matches a backslash that a shell, JSON or Markdown may have added.
var escapeSequence = regexp.MustCompile(`^\\(?:[^\pL\pN]|$|u[0-9A-Fa-f]{4}|[nrt]$|r\\n$)`)

// readRest reads the path and the query, and finds the fragment.
func (p *parts) readRest() error {
	inPath, spaced := true, false
	for i := p.restAt; i < len(p.url); i++ {
		switch c := p.url[i]; {
		case c > '?' && c != '\\' && c != 0x7f:
		case c < ' ' || c == 0x7f:
			return p.refuse(i, fmt.Sprintf(": remove it, or write it as %%%02X", c))
		case c == ' ':
			// The URL does not end here, so i+1 is within it.
			if p.url[i+1] == '#' || !spaced && strings.Contains(p.url[i:], "://") {
				return p.refuse(i, ", after which a comment or another URL may follow: give one URL alone, or write the space as %20")
			}
			p.repaired, spaced = true, true
		case p.fragmentAt > 0:
		case c == '#':
			p.repaired, p.fragmentAt = true, i
		case c == '?':
			inPath = false
		case c == '\\':
			if escapeSequence.MatchString(p.url[i:]) {
				return p.refuse(i, ", which may be an escape of a shell or of JSON: remove the escape, or write / or %5C")
			}
			p.repaired = true
		case c == '%' && inPath && !isEscape(p.url[i:]):
			p.repaired = true // it is sent as it is
		}
	}
	p.rest = p.url[p.restAt:]
	if p.fragmentAt > 0 {
		p.rest = p.url[p.restAt:p.fragmentAt]
	}
	if p.repaired {
		path, _, _ := strings.Cut(p.rest, "?")
		p.rest = requestURI(resolveDots(strings.ReplaceAll(path, `\`, "/")) + p.rest[len(path):])
	}
	return nil
}

// isEscape reports whether text, which begins with "%", continues with two hexadecimal digits.
func isEscape(text string) bool {
	isHex := func(c byte) bool { return '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'f' }
	return len(text) >= 3 && isHex(text[1]) && isHex(text[2])
}

// resolveDots removes the segments "." and ".." from a path.
func resolveDots(path string) string {
	var kept []string
	segments := strings.Split(path, "/")[1:]
	for i, segment := range segments {
		dots := strings.ReplaceAll(strings.ToLower(segment), "%2e", ".")
		if dots == ".." && len(kept) > 0 {
			kept = kept[:len(kept)-1]
		}
		if dots != "." && dots != ".." {
			kept = append(kept, segment)
		} else if i == len(segments)-1 {
			kept = append(kept, "")
		}
	}
	return "/" + strings.Join(kept, "/")
}
