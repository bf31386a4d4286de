package provider

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"net/url"
	"strings"

	"github.com/harepost/harepost/internal/bodytext"
	"github.com/harepost/harepost/internal/sigformat"
)

// A request gives templates the values of an incoming or outgoing request.
type request struct {
	*Provider
	method, url, query, timestamp string
	contentType                   string // if headers lacks it
	headers                       []Header
	body                          []byte
	hasOtherPrefix                bool
	isRefused                     bool // so its sender may be a stranger, for whom nothing is unpacked

	// document sets these.
	isOpened bool
	json     []byte
	form     string
	parts    url.Values // of a multipart form
}

// header returns the value of the first header with a name, or "".
func (r *request) header(name string) string {
	if r.hasOtherPrefix {
		if rest, ok := strings.CutPrefix(name, r.otherPrefix[0]); ok {
			name = r.otherPrefix[1] + rest
		}
	}
	for _, h := range r.headers {
		if len(h.Name) == len(name) && strings.EqualFold(h.Name, name) {
			return h.Value
		}
	}
	if strings.EqualFold(name, "Content-Type") {
		return r.contentType
	}
	return ""
}

// value is the sigformat.Values of signed texts and layouts.
func (r *request) value(variable string) (string, bool) {
	switch variable {
	case "{timestamp}", "{timestamp_ms}", "{timestamp_iso}":
		return r.timestamp, true
	case "{method}":
		return r.method, true
	case "{url}":
		if r.signedURL != nil {
			return r.signedURL(r.url), true
		}
		return r.url, true
	}
	name, ok := strings.CutPrefix(variable[:len(variable)-1], "{header.")
	return r.header(name), ok
}

// resolve returns the value of one choice of a variable, such as "body.type", or "".
func (r *request) resolve(choice string) string {
	switch kind, name, _ := strings.Cut(choice, "."); kind {
	case "header":
		return r.header(name)
	case "query":
		return formValue(r.query, name)
	case "body":
		return r.field(name)
	case "body_hash":
		return hex.EncodeToString(digest("", r.body))
	}
	return ""
}

// expand fills the template of a key or a type, and counts the variables with and without a value.
func expand(template string, resolve func(choice string) string) (text string, found, missing int) {
	text = sigformat.Expand(template, func(variable string) (value string, _ bool) {
		for choice := range strings.SplitSeq(variable[1:len(variable)-1], "|") {
			if value = resolve(choice); value != "" {
				found++
				return value, true
			}
		}
		missing++
		return "", true
	})
	return text, found, missing
}

// key returns the key for duplicates. An array has no fields, so no item's id stands for a batch.
func (r *request) key() string {
	if text, found, missing := expand(r.Key, r.resolve); found > 0 && missing == 0 {
		return EventID(text)
	}
	return ""
}

// typeName returns the event type.
func (r *request) typeName() string {
	if r.eventType != nil {
		return TypeName(r.eventType(r))
	}
	if !strings.Contains(r.EventType, "body.") || !bytes.HasPrefix(r.document(), []byte("[")) {
		return expandType(r.EventType, r.resolve)
	}
	return r.arrayType()
}

// BatchType is the event type of an array whose items have different types.
const BatchType = "batch"

// maxTypedItems bounds the items of an array that are examined for its type.
const maxTypedItems = 10_000

// arrayType returns the type that an array's items share, or BatchType. Values from outside the items are
// resolved once, or the cost would be the number of items times the size of the request.
func (r *request) arrayType() string {
	var item []byte
	outside := map[string]string{}
	resolve := func(choice string) string {
		if path, isField := strings.CutPrefix(choice, "body."); isField {
			if value := lookup(item, path); value != "" {
				return value
			}
		}
		value, isKnown := outside[choice]
		if !isKnown {
			value = r.resolve(choice)
			value = value[:min(len(value), maxNameBytes)]
			outside[choice] = value
		}
		return value
	}
	name, n := "", 0
	for item = range items(r.json) {
		next := expandType(r.EventType, resolve)
		n++
		if n > maxTypedItems || name != "" && next != name {
			return BatchType
		}
		name = next
	}
	return TypeName(name)
}

func expandType(template string, resolve func(choice string) string) string {
	text, found, missing := expand(template, resolve)
	if missing > 0 && found == 0 {
		text = ""
	} else if missing > 0 {
		text = strings.Trim(text, ".-_/: ")
	}
	return TypeName(text)
}

// document returns the body's JSON, or nil. GitHub, Slack and Plex may send it in a form's field "payload".
func (r *request) document() []byte {
	if r.isOpened {
		return r.json
	}
	body, contentType := r.body, r.header("Content-Type")
	if !r.isRefused {
		body = bodytext.Decompress(body, r.header("Content-Encoding"))
	}
	if r.isOpened, r.json = true, asJSON(body); r.json != nil {
		return r.json
	}
	if _, isForm := cutPrefixFold(contentType, "application/x-www-form-urlencoded"); isForm {
		r.form = string(body)
	} else if _, isMultipart := cutPrefixFold(contentType, "multipart/form-data"); isMultipart && !r.isRefused {
		r.parts = bodytext.TextFields(body, contentType)
	}
	r.json = asJSON([]byte(r.formField("payload")))
	return r.json
}

// field returns the body's text, number or boolean at a path such as "event.type", or "".
func (r *request) field(path string) string {
	if value := lookup(r.document(), path); value != "" {
		return value
	}
	return r.formField(path)
}

func (r *request) formField(name string) string {
	return cmp.Or(r.parts.Get(name), formValue(r.form, name))
}

// formValue returns the first value of a field in a form or a query, or "".
func formValue(form, name string) string {
	for field := range strings.SplitSeq(form, "&") {
		key, value, _ := strings.Cut(field, "=")
		if key, err := url.QueryUnescape(key); err == nil && key == name {
			value, _ = url.QueryUnescape(value) // empty if it is malformed
			return value
		}
	}
	return ""
}

func cutPrefixFold(text, prefix string) (rest string, ok bool) {
	if len(text) < len(prefix) || !strings.EqualFold(text[:len(prefix)], prefix) {
		return text, false
	}
	return text[len(prefix):], true
}
