package sigformat

import (
	"cmp"
	"crypto/hmac"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxParts bounds the parts of a header that Parse reads.
const maxParts = 32

// Parse returns the timestamp and the decoded signatures in a value of f.Header. It skips parts that
// do not fit the layout, such as signatures of another version. The layout's only variables must be
// {signature} and a timestamp.
func Parse(f *Format, value string) (timestamp string, signatures [][]byte) {
	read := func(template, text string) {
		t, s, ok := match(strings.TrimSpace(template), strings.TrimSpace(text))
		if ok && t != "" && timestamp == "" {
			if _, isTime := ParseTime(TimeVariable(template), t); isTime {
				timestamp = t
			}
		}
		if decoded, err := decode(f.Encoding, s); ok && err == nil && len(decoded) > 0 {
			signatures = append(signatures, decoded)
		}
	}
	if f.Separator == "" {
		read(f.Layout, value)
		return timestamp, signatures
	}
	separator, n := cmp.Or(strings.TrimSpace(f.Separator), " "), 0
	for part := range strings.SplitSeq(value, separator) {
		n++
		if n > maxParts {
			break
		}
		for template := range strings.SplitSeq(f.Layout, separator) {
			read(template, part)
		}
	}
	return timestamp, signatures
}

// match reads the variables of a layout, or of one of its parts, from text.
func match(template, text string) (timestamp, encoded string, ok bool) {
	literal, next, rest := cut(template)
	text, ok = strings.CutPrefix(text, literal)
	for ok && next != "" {
		variable, value := next, text
		if literal, next, rest = cut(rest); literal == "" {
			text = ""
		} else {
			value, text, ok = strings.Cut(text, literal)
		}
		if variable == signature {
			encoded = value
		} else {
			timestamp = value
		}
	}
	return timestamp, encoded, ok && text == ""
}

// decode accepts hex in either case, and base64 with or without padding.
func decode(encoding, text string) ([]byte, error) {
	switch encoding {
	case "base64":
		return base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	case "base64url":
		return base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
	}
	return hex.DecodeString(text)
}

// Verify reports whether one of the signatures is the HMAC of the signed text. It hashes the body
// once, and compares in constant time.
func Verify(f *Format, values Values, content []byte, key string, signatures [][]byte) bool {
	want := sum(f, values, content, key)
	return slices.ContainsFunc(signatures, func(s []byte) bool { return hmac.Equal(s, want) })
}

// TimeVariable returns the form of the timestamp that a template has, such as "{timestamp_ms}", or "".
func TimeVariable(template string) string {
	for _, variable := range [...]string{"{timestamp}", "{timestamp_ms}", "{timestamp_iso}"} {
		if strings.Contains(template, variable) {
			return variable
		}
	}
	return ""
}

// FormatTime formats t for a variable that TimeVariable has returned.
func FormatTime(variable string, t time.Time) string { return variables[variable](&Request{Time: t}) }

// ParseTime is the inverse of FormatTime.
func ParseTime(variable, text string) (t time.Time, ok bool) {
	if variable == "{timestamp_iso}" {
		t, err := time.Parse(time.RFC3339, text)
		return t, err == nil
	}
	n, err := strconv.ParseUint(text, 10, 62)
	if variable == "{timestamp_ms}" {
		return time.UnixMilli(int64(n)), err == nil
	}
	return time.Unix(int64(n), 0), err == nil
}
