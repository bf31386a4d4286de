package terminal

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/harepost/harepost/internal/phrase"
)

// Word returns text as one printable word of a shell, for a command that the user may paste.
func Word(text string) string { return phrase.Word(Printable(text)) }

// TimeText formats t in the local time zone, or returns "-" if it is unset.
func TimeText(t *time.Time) string {
	if t == nil || t.IsZero() {
		return "-"
	}
	return t.Local().Format(time.DateTime)
}

// MomentText formats t with its distance from now, such as "(5 min ago)".
func MomentText(t *time.Time, now time.Time) string {
	if t == nil || t.IsZero() {
		return "-"
	}
	return TimeText(t) + " (" + relativeText(t.Sub(now)) + ")"
}

// relativeText formats a distance from now in whole units.
func relativeText(d time.Duration) string {
	form := "in %d %s"
	if d < 0 {
		d, form = -d, "%d %s ago"
	}
	switch {
	case d < time.Second:
		return "now"
	case d < time.Minute:
		return fmt.Sprintf(form, d/time.Second, "s")
	case d < time.Hour:
		return fmt.Sprintf(form, d/time.Minute, "min")
	case d < 48*time.Hour:
		return fmt.Sprintf(form, d/time.Hour, "h")
	}
	return fmt.Sprintf(form, d/(24*time.Hour), "days")
}

// StatusText formats an HTTP status, or returns "-" if there is none.
func StatusText(status *int) string {
	if status == nil || *status == 0 {
		return "-"
	}
	return strconv.Itoa(*status)
}

// CauseText returns the HTTP status of a failure, or its code if there was no response.
func CauseText(code string, status int) string {
	if status != 0 {
		return "HTTP " + strconv.Itoa(status)
	}
	return code
}

// ErrorText formats an attempt's optional error.
func ErrorText(text *string) string {
	if text == nil {
		return ""
	}
	return Printable(*text)
}

// BodyText formats at most limit bytes of a body, indenting each line. For a binary body it returns
// only the size.
func BodyText(p Painter, indent string, body []byte, limit int) string {
	if len(body) == 0 {
		return indent + p.Dim("(no body)")
	}
	if !utf8.Valid(body) {
		return indent + p.Dim(fmt.Sprintf("(%s, not text)", phrase.Bytes(int64(len(body)))))
	}
	shown := body[:min(limit, len(body))]
	for !utf8.Valid(shown) { // cut inside a character
		shown = shown[:len(shown)-1]
	}
	var text strings.Builder
	for line := range strings.Lines(string(shown)) {
		text.WriteString(indent + Printable(strings.TrimRight(line, "\r\n")) + "\n")
	}
	if n := len(body) - len(shown); n > 0 {
		text.WriteString(indent + p.Dim(fmt.Sprintf("(and %s more)", phrase.Bytes(int64(n)))) + "\n")
	}
	return strings.TrimRight(text.String(), "\n")
}
