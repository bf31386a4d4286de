package provider

import (
	"cmp"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/sigformat"
)

// Rules are the fields that a custom provider can have. They are stored, and are part of the API.
type Rules struct {
	// How a request proves its origin
	Check string `json:"check" schema:"enum: [hmac, token, basic, none]"`
	// The header with the signature or the token
	Header string `json:"header,omitzero"`

	// These are for hmac, and have the meaning of sigformat.Format. SignedText can also name {header.NAME}.
	SignedText string `json:"signedText,omitzero"`
	Hash       string `json:"hash,omitzero"`
	Encoding   string `json:"encoding,omitzero"`
	Layout     string `json:"layout,omitzero"`
	Separator  string `json:"separator,omitzero"`

	TimestampHeader  string `json:"timestampHeader,omitzero"` // unless Layout has the timestamp
	ToleranceSeconds int    `json:"toleranceSeconds,omitzero"`

	// Templates such as "{header.X-GitHub-Event}.{body.action}". They can also name {query.NAME} and
	// {body_hash}. {body.type|body.event} is the first of the two that a request has.
	Key       string `json:"key,omitzero"`
	EventType string `json:"eventType,omitzero"`

	// The response to an accepted request; 200 without a body by default
	ResponseStatus      int    `json:"responseStatus,omitzero"`
	ResponseContentType string `json:"responseContentType,omitzero"`
	ResponseBody        string `json:"responseBody,omitzero"`
}

const (
	defaultToleranceSeconds = 300
	maxToleranceSeconds     = 7 * 24 * 3600 // as long as keys for duplicates last
	maxResponseBytes        = 1024
)

var (
	secretNames   = map[string]string{checkHMAC: "signing secret", checkToken: "token", checkBasic: "user:password", checkNone: ""}
	responseTypes = []string{"application/json", "application/xml", "text/plain", "text/xml"}
)

// Custom returns the provider that rules describe. They must have passed Validate.
func Custom(r Rules) *Provider {
	return &Provider{
		Name: NameCustom, Title: "Custom", Rules: r, SecretName: secretNames[r.Check],
		Setup: "Enter the URL in the sender's settings for webhooks.",
	}
}

func (r *Rules) format() sigformat.Format {
	return sigformat.Format{Header: r.Header, SignedText: r.SignedText, Hash: r.Hash, Encoding: r.Encoding, Layout: r.Layout, Separator: r.Separator}
}

// Validate completes r with its defaults. It returns the JSON name of the first invalid field, and the
// reason, which continues that name.
func (r *Rules) Validate() (field, reason string) {
	if _, ok := secretNames[r.Check]; !ok {
		return "check", fmt.Sprintf("must be one of hmac, token, basic, none, not %.40q", r.Check)
	}
	for _, validate := range []func() (string, string){r.validateHeader, r.validateHMAC, r.validateNames, r.validateResponse} {
		if field, reason = validate(); field != "" {
			return field, reason
		}
	}
	return "", ""
}

func (r *Rules) validateHeader() (field, reason string) {
	if r.Check == checkBasic {
		r.Header = cmp.Or(r.Header, authorization)
	}
	switch {
	case r.Check == checkNone && r.Header != "":
		return "header", "must be empty if check is none"
	case r.Check == checkNone, strings.EqualFold(r.Header, authorization):
	case r.Check == checkBasic:
		return "header", "must be empty or Authorization if check is basic"
	case r.Header == "":
		return "header", "is missing: name the header that has the signature or the token"
	default:
		return fault("header", sigformat.CheckName(r.Header))
	}
	return "", ""
}

// fault returns a field with its reason, or neither if the reason is empty.
func fault(field, reason string) (string, string) {
	if reason == "" {
		return "", ""
	}
	return field, reason
}

func (r *Rules) validateHMAC() (field, reason string) {
	if r.Check != checkHMAC {
		for _, f := range [][2]string{
			{"signedText", r.SignedText}, {"hash", r.Hash}, {"encoding", r.Encoding}, {"layout", r.Layout},
			{"separator", r.Separator}, {"timestampHeader", r.TimestampHeader},
		} {
			if f[1] != "" {
				return f[0], "must be empty unless check is hmac"
			}
		}
		return r.validateTime()
	}
	r.SignedText, r.Layout = cmp.Or(r.SignedText, "{body}"), cmp.Or(r.Layout, "{signature}")
	r.Hash, r.Encoding = cmp.Or(r.Hash, "sha256"), cmp.Or(r.Encoding, "hex")
	unit := sigformat.TimeVariable(r.SignedText + r.Layout)
	if v := firstUnknown(r.SignedText, func(v string) bool {
		name, isHeader := strings.CutPrefix(v, "header.")
		return v == "body" || v == "method" || v == "url" || "{"+v+"}" == unit || isHeader && r.isForwarded(name)
	}); v != "" {
		return "signedText", fmt.Sprintf("cannot have %.64s: use {body}, {method}, {url}, one of {timestamp}, {timestamp_ms} and {timestamp_iso}, "+
			"or {header.NAME} for a header that is forwarded", v)
	}
	if v := firstUnknown(r.Layout, func(v string) bool { return v == "signature" || "{"+v+"}" == unit }); v != "" {
		return "layout", fmt.Sprintf("cannot have %.64s: use {signature}, and the timestamp that signedText has", v)
	}
	f := r.format()
	f.Header = "Signature" // an account's format may not use Authorization
	if field, reason = f.Check(); field != "" {
		return strings.Replace(field, "_text", "Text", 1), reason
	}
	sample := request{timestamp: sigformat.FormatTime(cmp.Or(unit, "{timestamp}"), time.Unix(1e9, 0)), Provider: &Provider{}}
	timestamp, signatures := sigformat.Parse(&f, sigformat.HeaderValue(&f, sample.value, nil, []string{"k"}))
	if !sigformat.Verify(&f, sample.value, nil, "k", signatures) || sigformat.TimeVariable(r.Layout) != "" && timestamp != sample.timestamp {
		return "layout", "is ambiguous: put a character between its variables that their values cannot have"
	}
	return r.validateTime()
}

func (r *Rules) validateTime() (field, reason string) {
	isSigned, isInLayout := sigformat.TimeVariable(r.SignedText) != "", sigformat.TimeVariable(r.Layout) != ""
	if isSigned {
		r.ToleranceSeconds = cmp.Or(r.ToleranceSeconds, defaultToleranceSeconds)
	}
	switch {
	case !isSigned && r.ToleranceSeconds != 0:
		return "toleranceSeconds", "must be empty unless signedText has a timestamp"
	case r.ToleranceSeconds < 0 || r.ToleranceSeconds > maxToleranceSeconds:
		return "toleranceSeconds", fmt.Sprintf("must be 1 to %d, not %d", maxToleranceSeconds, r.ToleranceSeconds)
	case r.TimestampHeader == "" && isSigned && !isInLayout:
		return "timestampHeader", "is missing: signedText has a timestamp, so name its header, or put it into layout"
	case r.TimestampHeader == "":
		return "", ""
	case !isSigned || isInLayout:
		return "timestampHeader", "must be empty unless signedText has a timestamp, and layout has none"
	case strings.EqualFold(r.TimestampHeader, r.Header):
		return "timestampHeader", "must differ from header: put the timestamp into layout"
	}
	return fault("timestampHeader", sigformat.CheckName(r.TimestampHeader))
}

func (r *Rules) validateNames() (field, reason string) {
	isKnown := func(variable string) bool {
		return !slices.ContainsFunc(strings.Split(variable, "|"), func(v string) bool {
			switch kind, name, _ := strings.Cut(v, "."); kind {
			case "header": // keys and types are shown, so they must not have a credential
				return !httpguts.ValidHeaderFieldName(name) || r.isCredential(name)
			case "body", "query":
				return name == "" || pasted.Trim(name) != name
			}
			return v != "body_hash"
		})
	}
	for _, f := range [][2]string{{"key", r.Key}, {"eventType", r.EventType}} {
		literal := sigformat.Expand(f[1], func(string) (string, bool) { return "", true })
		switch v := firstUnknown(f[1], isKnown); {
		case len(f[1]) > sigformat.MaxTemplateBytes:
			return f[0], fmt.Sprintf("has %d bytes; the limit is %d", len(f[1]), sigformat.MaxTemplateBytes)
		case v != "":
			return f[0], fmt.Sprintf("cannot have %.64s: use {body.FIELD}, {query.NAME}, {body_hash}, or {header.NAME} for a header without a credential", v)
		case strings.ContainsAny(literal, "{}"):
			return f[0], fmt.Sprintf("has a brace without its pair: %q", f[1])
		case f[0] == "key" && literal != "" && literal == r.Key:
			return "key", fmt.Sprintf("must have a variable such as {body.id}: with %q, every request after the first is a duplicate", r.Key)
		}
	}
	return "", ""
}

// firstUnknown returns a template's first variable that isKnown rejects, or "". isKnown gets no braces.
func firstUnknown(template string, isKnown func(name string) bool) (unknown string) {
	sigformat.Expand(template, func(v string) (string, bool) {
		if unknown == "" && !isKnown(v[1:len(v)-1]) {
			unknown = v
		}
		return "", true
	})
	return unknown
}

func (r *Rules) validateResponse() (field, reason string) {
	r.ResponseStatus = cmp.Or(r.ResponseStatus, http.StatusOK)
	if r.ResponseBody != "" {
		r.ResponseContentType = cmp.Or(r.ResponseContentType, plainText)
	}
	kind, _, err := mime.ParseMediaType(r.ResponseContentType)
	isLegal := err == nil && len(r.ResponseContentType) <= sigformat.MaxTemplateBytes && httpguts.ValidHeaderFieldValue(r.ResponseContentType)
	switch {
	case r.ResponseStatus < 200 || r.ResponseStatus > 299:
		return "responseStatus", fmt.Sprintf("must be 200 to 299, not %d", r.ResponseStatus)
	case r.ResponseContentType != "" && (!isLegal || !slices.Contains(responseTypes, kind)):
		return "responseContentType", fmt.Sprintf("must be one of %s, not %.60q", strings.Join(responseTypes, ", "), r.ResponseContentType)
	case len(r.ResponseBody) > maxResponseBytes:
		return "responseBody", fmt.Sprintf("has %d bytes; the limit is %d", len(r.ResponseBody), maxResponseBytes)
	case r.ResponseBody != "" && (r.ResponseStatus == http.StatusNoContent || r.ResponseStatus == http.StatusResetContent):
		return "responseBody", fmt.Sprintf("must be empty with the status %d", r.ResponseStatus)
	}
	return "", ""
}
