// Package sigformat signs requests in a format that an account defines, beside the standard one.
//
// A [Format] consists of templates. [Format.Check] validates it, and [Format.Sign] produces the
// headers of one request. The package has no state and no I/O.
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

	"github.com/harepost/harepost/internal/pasted"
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

// expand replaces the variables of a template.
func (r *Request) expand(template string) string {
	var text []byte
	for template != "" {
		n := strings.IndexByte(template, '}') + 1
		if value := variables[template[:n]]; value != nil {
			text, template = append(text, value(r)...), template[n:]
		} else {
			text, template = append(text, template[0]), template[1:]
		}
	}
	return string(text)
}

// Sign calls add with each header of a request. secrets has the newest first, and is not empty.
func (f *Format) Sign(r *Request, secrets []string, add func(name, value string)) {
	beforeBody, afterBody, _ := strings.Cut(f.SignedText, body)
	before, after, _ := strings.Cut(f.Layout, signature)
	between := ""
	if f.Separator == "" {
		secrets = secrets[:1]
	} else {
		parts := strings.Split(before, f.Separator)
		end, _, _ := strings.Cut(after, f.Separator)
		between = r.expand(end + f.Separator + parts[len(parts)-1])
	}
	signatures := make([]string, len(secrets))
	for i, secret := range secrets {
		mac := hmac.New(hashes[f.Hash], []byte(secret))
		_, _ = io.WriteString(mac, r.expand(beforeBody))
		mac.Write(r.Body)
		_, _ = io.WriteString(mac, r.expand(afterBody))
		signatures[i] = encodings[f.Encoding](mac.Sum(nil))
	}
	add(f.Header, r.expand(before)+strings.Join(signatures, between)+r.expand(after))
	for name, template := range f.Headers {
		if value := r.expand(template); value != "" { // a send has no event type
			add(name, value)
		}
	}
}

// Check returns the first field that is invalid, and the reason, which continues its name.
func (f *Format) Check() (field, reason string) {
	checks := [][2]string{
		{"header", checkName(f.Header)},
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
		checks = append(checks, [2]string{field, checkName(name)}, [2]string{field, checkTemplate(f.Headers[name], "")})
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

func checkName(name string) string {
	switch err := pasted.CheckHeaderName(name); {
	case name == "":
		return "is missing: name a header, or choose a preset"
	case err != nil:
		return "is not a legal header name: " + err.Error()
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
	if err := pasted.CheckHeaderValue(template); err != nil && required != body {
		return "is not a legal header value: " + err.Error()
	}
	return ""
}

func checkChoice[T any](name string, choices map[string]T) string {
	if _, ok := choices[name]; ok {
		return ""
	}
	return fmt.Sprintf("must be one of %s, not %.40q", strings.Join(slices.Sorted(maps.Keys(choices)), ", "), name)
}
