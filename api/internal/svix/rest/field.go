package rest

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/weburl"
)

const (
	maxNameChars     = 256
	maxTagChars      = 128
	maxTextBytes     = 64 << 10
	maxMetadataBytes = 4096
	maxChannels      = 10

	// MaxFeatureFlags limits the feature flags of an event type.
	MaxFeatureFlags = 100

	// TagRule is the message for a text that IsTag rejects.
	TagRule = `must be 1 to 128 letters, digits, '-', '_', '.', '/', '\' or '#'`

	// NameRule is the message for a text that IsName rejects.
	NameRule = "must be 1 to 256 letters, digits, '-', '_' or '.'"
	// ChannelRule is the message for a text that IsChannel rejects.
	ChannelRule = "must be 1 to 256 letters, digits, '-', '_', '.', ':' or '+'"
)

// A Field is one value of a request. Its readers return the zero value if it is absent or null.
// They record an invalid value for Call.Err.
type Field struct {
	Raw    []byte // valid JSON as it was sent, or nil; aliases the request
	parent *Object
	name   string
}

// Present reports whether the request has the field, even as null.
func (f Field) Present() bool { return f.Raw != nil }

// Given reports whether the field has a value other than null.
func (f Field) Given() bool { return f.Raw != nil && f.Raw[0] != 'n' }

func (f Field) location() []string {
	return append(slices.Clip(f.parent.location), problem.Clip([]byte(f.name)))
}

// Fail records that the field is invalid. The message continues its name: "must be ...".
func (f Field) Fail(message string) { f.parent.call.addViolation(valueError, message, f.location()...) }

// Required records an error if the field is absent or null.
func (f Field) Required() Field {
	if !f.Given() {
		f.parent.call.addViolation("value_error.missing", "is required", f.location()...)
	}
	return f
}

// NotNull records an error if the field is null. It is for values that a patch cannot clear.
func (f Field) NotNull() Field {
	if f.Present() && !f.Given() {
		f.Fail("must not be null")
	}
	return f
}

// is reports whether the value starts with first, and records an error if it has another type.
func (f Field) is(first byte, kind string) bool {
	if !f.Given() {
		return false
	}
	if f.Raw[0] != first {
		f.Fail("must be " + kind)
	}
	return f.Raw[0] == first
}

// AnyText reads a string without further rules.
func (f Field) AnyText() string {
	text, _ := f.text()
	return text
}

func (f Field) text() (string, bool) {
	if !f.is('"', "a string") {
		return "", false
	}
	return string(jsondec.Unquote(f.Raw)), true
}

// Text reads a string for people, such as a description.
func (f Field) Text() string {
	text := f.AnyText()
	if fault := TextFault(text); fault != "" {
		f.Fail(fault)
	}
	return text
}

// TextFault returns the message for a text that Text rejects, or "".
func TextFault(text string) string {
	if len(text) > maxTextBytes {
		return fmt.Sprintf("has %d bytes; the limit is %d", len(text), maxTextBytes)
	} else if strings.ContainsFunc(text, func(r rune) bool { return r <= 8 }) {
		return "must not contain the control characters U+0000 to U+0008"
	}
	return ""
}

// IsName reports whether text is valid as a uid, event type or feature flag.
func IsName(text string) bool { return isWord(text, "-_.") }

// IsChannel reports whether text is valid as a channel.
func IsChannel(text string) bool { return isWord(text, "-_.:+") }

// IsGroupName reports whether text is valid as an event type's group.
func IsGroupName(text string) bool {
	return len(text) <= maxNameChars && !strings.ContainsFunc(text, unicode.IsControl)
}

func isWord(text, punctuation string) bool {
	return text != "" && len(text) <= maxNameChars && !strings.ContainsFunc(text, func(r rune) bool {
		return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune(punctuation, r))
	})
}

// Name reads a string that satisfies IsName.
func (f Field) Name() string {
	text, ok := f.text()
	if ok && !IsName(text) {
		f.Fail(NameRule)
	}
	return text
}

// IsTag reports whether text is valid as the tag of a message.
func IsTag(text string) bool { return len(text) <= maxTagChars && isWord(text, `-_./\#`) }

// Tag reads a string that satisfies IsTag.
func (f Field) Tag() string {
	text, ok := f.text()
	if ok && !IsTag(text) {
		f.Fail(TagRule)
	}
	return text
}

// Channel reads a string that satisfies IsChannel.
func (f Field) Channel() string {
	text, ok := f.text()
	if ok && !IsChannel(text) {
		f.Fail(ChannelRule)
	}
	return text
}

// Channels reads the channels of an endpoint or a message.
func (f Field) Channels() []string { return f.Set(1, maxChannels, Field.Channel) }

// InPath returns name, the field's value, and records an error if it cannot stand in a path. The
// catalog checks the names of its objects itself, because they may keep a stored one.
func (f Field) InPath(name string) string {
	if weburl.ChangesPath(name) {
		f.Fail(weburl.DotsRule)
	}
	return name
}

// UID reads a name that cannot be mistaken for an id with the given prefix.
func (f Field) UID(p fanout.Prefix) string {
	uid := f.Name()
	if strings.HasPrefix(uid, string(p)) {
		f.Fail("must not start with " + string(p) + ", which marks an id")
	}
	return uid
}

// Names reads a list of names, and drops repeated ones.
func (f Field) Names(minItems, maxItems int) []string { return f.Set(minItems, maxItems, Field.Name) }

// Set reads each item of a list with read, and drops repeated ones.
func (f Field) Set(minItems, maxItems int, read func(Field) string) []string {
	if !f.is('[', "a list") {
		return nil
	}
	maxItems = min(maxItems, maxMembers)
	list := &Object{call: f.parent.call, location: f.location()}
	var names []string
	seen, count := map[string]bool{}, 0
	r := jsondec.NewReader(f.Raw)
	_ = r.Elements(func() error { // Raw is valid
		raw, err := r.Value()
		if count <= maxItems {
			item := Field{Raw: raw, parent: list, name: "[" + strconv.Itoa(count) + "]"}
			if name := read(item.Required()); !seen[name] {
				seen[name], names = true, append(names, name)
			}
		}
		count++
		return err
	})
	if count < minItems || count > maxItems {
		f.Fail(fmt.Sprintf("must have %d to %d items, or be null", minItems, maxItems))
	}
	return names
}

// Int reads an integer within inclusive bounds.
func (f Field) Int(low, high int) int {
	if !f.Given() {
		return 0
	}
	n, err := strconv.Atoi(string(f.Raw))
	if err != nil || n < low || n > high {
		f.Fail(fmt.Sprintf("must be an integer from %d to %d", low, high))
		return 0
	}
	return n
}

// Rate reads a number of messages per second.
func (f Field) Rate() int { return f.Int(1, math.MaxUint16) }

// Bool reads a boolean.
func (f Field) Bool() bool { return string(f.Raw) != "false" && f.is('t', "true or false") }

// Time reads a time with a zone, or Unix time, which may be a number.
func (f Field) Time() time.Time {
	text := string(f.Raw)
	if !f.Given() {
		return time.Time{}
	} else if f.Raw[0] == '"' {
		text = f.AnyText()
	}
	t, err := pasted.Time(text, nil)
	if err != nil {
		f.Fail(timeRule(err))
	}
	return t
}

// timeRule returns the message for an error of pasted.Time.
func timeRule(err error) string {
	const rule = "must be an RFC 3339 time such as 2026-01-31T12:00:00Z"
	if errors.Is(err, pasted.ErrNoTime) {
		return rule
	}
	return rule + ", but " + err.Error()
}

// RawObject returns the unchanged bytes of an object. They alias the request.
func (f Field) RawObject() []byte {
	if !f.is('{', "an object") {
		return nil
	}
	return f.Raw
}

// Object reads a nested object. The result is never nil.
func (f Field) Object() *Object {
	if f.RawObject() == nil {
		return &Object{call: f.parent.call, location: f.location()}
	}
	return f.parent.call.parseObject(f.Raw, f.location())
}

// Metadata reads an object of strings.
func (f Field) Metadata() map[string]string {
	if !f.Given() {
		return nil
	}
	m := map[string]string{}
	for name, value := range f.Object().All() {
		m[name] = value.NotNull().AnyText()
	}
	if n := len(jsonenc.Append(nil, m)); n > maxMetadataBytes {
		f.Fail(fmt.Sprintf("has %d bytes as JSON; the limit is %d", n, maxMetadataBytes))
	}
	return m
}
