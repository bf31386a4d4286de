package weburl

import (
	"iter"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A URL can have a credential in its query, or in its path, as those of Slack and Discord do. Nothing tells a
// token from an order's id, so both count as secrets, and keep their ends.

const (
	minSecretBytes = 16 // of a segment of a path, or a value in a query
	minRandomChars = 12 // its letters and digits outside of words
	maxEndBytes    = 4  // shown at each end, but no more than a sixth of the value
)

var (
	word = regexp.MustCompile(`^\p{Lu}?[\p{Ll}\p{Lo}]{1,19}(\p{Lu}\p{Ll}{2,14})*$`)

	mask = regexp.MustCompile(`(^|[^*])\*{3}([^*]|$)`)

	// wholeID matches a UUID or another id within a secret. It also matches an escape, which is no part of either.
	wholeID = regexp.MustCompile(`(?i)%[0-9a-f]{2}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-z]{16,}`)

	// A parameter with such a name is a secret at any length.
	secretName = regexp.MustCompile(`(?i)token|secret|signature|hmac|passw|credential|authoriz|(api|access|auth|subscription).?key|^(auth|key|code|sig|pass|pwd|jwt)$`)
)

// HideSecrets returns a URL, or a part of one, as a caller sees it that may not see credentials.
func HideSecrets(url string) string { return HideUnknown(url, "") }

// HideUnknown is HideSecrets, but leaves each secret, or each id within one, that a text contains whole. So
// the text can be searched for in the result, and no search for a part of a secret reveals the rest.
func HideUnknown(url, known string) string {
	var shown []byte
	done := 0
	for start, secret := range secrets(url) {
		if !strings.Contains(known, secret) {
			shown, done = append(append(shown, url[done:start]...), maskedAround(known, secret)...), start+len(secret)
		}
	}
	if done == 0 {
		return url
	}
	return string(shown) + url[done:]
}

// maskedAround is masked, but leaves an id that a text contains, such as the UUID of order_UUID.json.
func maskedAround(known, secret string) string {
	if len(known) >= minSecretBytes {
		for _, id := range wholeID.FindAllString(secret, -1) {
			if len(id) >= minSecretBytes && strings.Contains(known, id) {
				return Masked + id + Masked
			}
		}
	}
	return masked(secret)
}

// maxURLsInText bounds the passes over a text. The secrets of later URLs are hidden only within those.
const maxURLsInText = 4

var addressInText = regexp.MustCompile(`(?i)https?://[^\s"'<>\\]*[^\s"'<>\\.,;:)]`)

// quotings are the ways in which a receiver repeats its URL: as it is, in a redirect's query, and in PHP's JSON.
var quotings = []func(string) string{strings.Clone, url.QueryEscape, strings.NewReplacer("/", `\/`).Replace}

// HideInText returns a text without the secrets of the URLs in it, and of source, which may be empty. It hides
// them wherever they stand, because a receiver may quote only its path.
func HideInText(text, source string) string {
	for _, address := range append(addressInText.FindAllString(text, maxURLsInText), source) {
		for start, secret := range secrets(address) {
			name := "" // a short value is known by its name
			if len(secret) < minSecretBytes {
				name = address[strings.LastIndexAny(address[:start], "?&")+1 : start]
			}
			plain, err := url.PathUnescape(secret)
			if err != nil {
				plain = secret
			}
			for _, quote := range quotings {
				shown := quote(name) + masked(secret)
				text = strings.ReplaceAll(strings.ReplaceAll(text, quote(name+secret), shown), quote(name+plain), shown)
			}
		}
	}
	return addressInText.ReplaceAllStringFunc(text, HideSecrets)
}

// Unmask returns the stored URL that HideSecrets shows as given. If none or several are shown so, it returns given.
func Unmask(given string, stored ...string) string {
	shown := slices.DeleteFunc(slices.Clone(stored), func(url string) bool { return HideSecrets(url) != given })
	if shown = slices.Compact(shown); len(shown) != 1 {
		return given
	}
	return shown[0]
}

// secrets yields the secrets of a URL with their offsets, in order.
func secrets(url string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		path, query, _ := strings.Cut(url, "?")
		at := 0
		if scheme, rest, found := strings.Cut(path, "://"); found && !strings.Contains(scheme, "/") {
			_, path, _ = strings.Cut(rest, "/")
			at = len(scheme) + len("://") + len(rest) - len(path)
		}
		for segment := range strings.SplitSeq(path, "/") {
			if looksRandom(segment) && !yield(at, segment) {
				return
			}
			at += len(segment) + len("/")
		}
		at = len(url) - len(query)
		for parameter := range strings.SplitSeq(query, "&") {
			name, value, _ := strings.Cut(parameter, "=")
			if looksRandom(name) { // a token without a name, which may end in base64's padding
				name, value = "", parameter
			}
			isNamed := value != "" && !strings.Contains(value, Masked) && secretName.MatchString(name)
			if (isNamed || looksRandom(value)) && !yield(at+len(parameter)-len(value), value) {
				return
			}
			at += len(parameter) + len("&")
		}
	}
}

func looksRandom(value string) bool {
	if len(value) < minSecretBytes {
		return false
	}
	if plain, err := url.PathUnescape(value); err == nil && utf8.ValidString(plain) {
		value = plain
	}
	chars := 0
	for piece := range strings.FieldsFuncSeq(value, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		if !word.MatchString(piece) {
			chars += len(piece)
		}
	}
	return chars >= minRandomChars
}

// masked returns what is shown of a secret. Its ends have no part of an escape or of a character.
func masked(secret string) string {
	if len(secret) < minSecretBytes {
		return Masked
	}
	n := min(len(secret)/6, maxEndBytes)
	head, _, _ := strings.Cut(secret[:n], "%")
	start := len(secret) - n
	if escape := strings.LastIndexByte(secret, '%'); escape >= 0 {
		start = min(max(start, escape+len("%2F")), len(secret))
	}
	return strings.ToValidUTF8(strings.TrimRight(head, "*")+Masked+strings.TrimLeft(secret[start:], "*"), "")
}

// HasMask reports whether a part of a URL has a mask. More stars are a user's own, as in a card's number.
func HasMask(text string) bool { return strings.Contains(text, Masked) && mask.MatchString(text) }
