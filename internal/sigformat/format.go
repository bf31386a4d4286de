// Package sigformat signs requests in a custom format that an account defines, in addition to the
// standard signature.
//
// A [Format] consists of templates. [Format.Check] validates a format, and [Format.Sign] produces the
// headers of one request. [Parse] and [Verify] read and check a signature header that another sender
// has produced in such a format. The package has no state and no I/O.
package sigformat

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

// A Format describes a signature header.
type Format struct {
	Header     string
	SignedText string // a template with {body}
	Hash       string
	Encoding   string
	Layout     string // of the header's value: a template with {signature}

	// Separator, if set, divides Layout into parts. The part with the signature is repeated for each
	// secret. Without it, only the newest secret signs.
	Separator string

	Headers map[string]string // templates of further headers, by name
}

// Presets are the formats of well-known senders.
var Presets = map[string]Format{
	"stripe": {
		Header: "Stripe-Signature", SignedText: "{timestamp}.{body}", Hash: "sha256", Encoding: "hex",
		Layout: "t={timestamp},v1={signature}", Separator: ",",
	},
	"github": {
		Header: "X-Hub-Signature-256", SignedText: "{body}", Hash: "sha256", Encoding: "hex", Layout: "sha256={signature}",
		Headers: map[string]string{"X-GitHub-Delivery": "{id}", "X-GitHub-Event": "{event_type}"},
	},
	"shopify": {
		Header: "X-Shopify-Hmac-Sha256", SignedText: "{body}", Hash: "sha256", Encoding: "base64", Layout: "{signature}",
		Headers: map[string]string{"X-Shopify-Webhook-Id": "{id}", "X-Shopify-Topic": "{event_type}"},
	},
}

var (
	hashes    = map[string]func() hash.Hash{"sha1": sha1.New, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New}
	encodings = map[string]func([]byte) string{
		"hex": hex.EncodeToString, "base64": base64.StdEncoding.EncodeToString, "base64url": base64.RawURLEncoding.EncodeToString,
		"hex_upper": func(sum []byte) string { return fmt.Sprintf("%X", sum) },
	}
)

// The limits of a format.
const (
	MaxTemplateBytes = 256
	MaxHeaders       = 8
	MaxSecretBytes   = 1024
)

const body, signature = "{body}", "{signature}"

// A Request has the values that templates can name.
type Request struct {
	ID, EventType, Method, URL string
	Time                       time.Time
	Body                       []byte
}

var variables = map[string]func(*Request) string{
	"{id}":            func(r *Request) string { return r.ID },
	"{event_type}":    func(r *Request) string { return r.EventType },
	"{method}":        func(r *Request) string { return r.Method },
	"{url}":           func(r *Request) string { return r.URL },
	"{timestamp}":     func(r *Request) string { return strconv.FormatInt(r.Time.Unix(), 10) },
	"{timestamp_ms}":  func(r *Request) string { return strconv.FormatInt(r.Time.UnixMilli(), 10) },
	"{timestamp_iso}": func(r *Request) string { return r.Time.UTC().Format(time.RFC3339) },
}

func (r *Request) value(variable string) (string, bool) {
	if value := variables[variable]; value != nil {
		return value(r), true
	}
	return "", false
}

// Values returns the value of a variable such as "{id}", and whether it is one.
type Values func(variable string) (value string, ok bool)

// Expand replaces the variables of a template. Other text in braces stays.
func Expand(template string, values Values) string {
	text := ""
	for {
		literal, variable, rest := cut(template)
		if variable == "" {
			return text + literal
		}
		value, ok := values(variable)
		if !ok {
			value = variable
		}
		text, template = text+literal+value, rest
	}
}

// cut divides a template at its first variable, which is empty if there is none.
func cut(template string) (literal, variable, rest string) {
	_, inner, _ := strings.Cut(template, "{")
	_, rest, ok := strings.Cut(inner, "}")
	if !ok {
		return template, "", ""
	}
	end := len(template) - len(rest)
	start := strings.LastIndexByte(template[:end], '{')
	return template[:start], template[start:end], rest
}

// Sign calls add with each header of a request. secrets has the newest first, and is not empty.
func (f *Format) Sign(r *Request, secrets []string, add func(name, value string)) {
	add(f.Header, HeaderValue(f, r.value, r.Body, secrets))
	for name, template := range f.Headers {
		if value := Expand(template, r.value); value != "" { // a send has no event type
			add(name, value)
		}
	}
}

// HeaderValue returns the value of f.Header for a body. secrets is not empty.
func HeaderValue(f *Format, values Values, content []byte, secrets []string) string {
	before, after, _ := strings.Cut(f.Layout, signature)
	encode := encodings[f.Encoding]
	text := Expand(before, values) + encode(sum(f, values, content, secrets[0]))
	if f.Separator != "" && len(secrets) > 1 {
		parts := strings.Split(before, f.Separator)
		end, _, _ := strings.Cut(after, f.Separator)
		between := Expand(end+f.Separator+parts[len(parts)-1], values)
		for _, secret := range secrets[1:] {
			text += between + encode(sum(f, values, content, secret))
		}
	}
	return text + Expand(after, values)
}

// sum returns the HMAC of the signed text.
func sum(f *Format, values Values, content []byte, secret string) []byte {
	before, after, _ := strings.Cut(f.SignedText, body)
	mac := hmac.New(hashes[f.Hash], []byte(secret))
	_, _ = io.WriteString(mac, Expand(before, values))
	mac.Write(content)
	_, _ = io.WriteString(mac, Expand(after, values))
	return mac.Sum(nil)
}

// Check returns the first field that is invalid, and the reason, which continues its name.
func (f *Format) Check() (field, reason string) {
	checks := [][2]string{
		{"header", CheckName(f.Header)},
		{"signed_text", checkTemplate(f.SignedText, body)},
		{"hash", checkChoice(f.Hash, hashes)},
		{"encoding", checkChoice(f.Encoding, encodings)},
		{"layout", checkTemplate(f.Layout, signature)},
	}
	if len(f.Separator) > 2 || strings.Trim(f.Separator, ",; ") != "" {
		checks = append(checks, [2]string{"separator", fmt.Sprintf("must be one or two of comma, semicolon and space, not %.20q", f.Separator)})
	}
	if len(f.Headers) > MaxHeaders {
		checks = append(checks, [2]string{"headers", fmt.Sprintf("must have at most %d headers, not %d", MaxHeaders, len(f.Headers))})
	}
	seen := map[string]bool{strings.ToLower(f.Header): true}
	for _, name := range slices.Sorted(maps.Keys(f.Headers)) {
		field := fmt.Sprintf("headers.%.64s", name)
		if seen[strings.ToLower(name)] {
			checks = append(checks, [2]string{field, "is named twice"})
		}
		seen[strings.ToLower(name)] = true
		checks = append(checks, [2]string{field, CheckName(name)}, [2]string{field, checkTemplate(f.Headers[name], "")})
	}
	for _, c := range checks {
		if c[1] != "" {
			return c[0], c[1]
		}
	}
	return "", ""
}

// reserved matches the headers that belong to the connection, to credentials or to the standard signature.
var reserved = regexp.MustCompile(`(?i)^((svix|proxy|x-harepost|content|upstash|webhook)-.*|host|connection|keep-alive|te|trailer|` +
	`transfer-encoding|upgrade|expect|authorization|cookie|user-agent)$`)

// CheckName returns why a format cannot set a header, or "". The reason continues the field's name.
func CheckName(name string) string {
	switch {
	case name == "":
		return "is missing: name a header, or choose a preset"
	case !httpguts.ValidHeaderFieldName(name):
		return fmt.Sprintf("is not a legal header name: write %.60q with letters, digits and - only", name)
	case len(name) > MaxTemplateBytes:
		return fmt.Sprintf("has %d bytes; the limit is %d", len(name), MaxTemplateBytes)
	case reserved.MatchString(name):
		return fmt.Sprintf("must not be %q, which Harepost sets itself or never sends", name)
	}
	return ""
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

// checkTemplate checks a template that must have the placeholder required once, unless that is empty.
func checkTemplate(template, required string) string {
	if len(template) > MaxTemplateBytes {
		return fmt.Sprintf("has %d bytes; the limit is %d", len(template), MaxTemplateBytes)
	}
	for _, name := range placeholder.FindAllString(template, -1) {
		if variables[name] == nil && name != required {
			return fmt.Sprintf("cannot have %s: use %s", name, strings.Join(slices.Sorted(maps.Keys(variables)), ", "))
		}
	}
	if required != "" && strings.Count(template, required) != 1 {
		return fmt.Sprintf("must have %s once, unlike %q", required, template)
	}
	if !httpguts.ValidHeaderFieldValue(template) && required != body {
		return "is not a legal header value: it has a line break or another control character"
	}
	return ""
}

func checkChoice[T any](name string, choices map[string]T) string {
	if _, ok := choices[name]; ok {
		return ""
	}
	return fmt.Sprintf("must be one of %s, not %.40q", strings.Join(slices.Sorted(maps.Keys(choices)), ", "), name)
}
