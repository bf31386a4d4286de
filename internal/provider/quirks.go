package provider

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"slices"
	"strings"

	"github.com/harepost/harepost/internal/sigformat"
)

// hubSHA1 is the older signature that GitHub and Meta also send. It is never verified.
var hubSHA1 = sigformat.Format{Header: "X-Hub-Signature", SignedText: "{body}", Hash: "sha1", Encoding: "hex", Layout: "sha1={signature}"}

func signHubSHA1(r *request, secret string, set func(name, value string)) {
	set(hubSHA1.Header, sigformat.HeaderValue(&hubSHA1, r.value, r.body, []string{secret}))
}

// Shopify's library tells the newer Events from webhooks by this header, so a webhook must not get it.
const shopifyEventsHeader = "Shopify-Hmac-Sha256"

func signShopifyEvent(r *request, secret string, set func(name, value string)) {
	f := r.format()
	if r.header("Shopify-Topic") != "" {
		set(shopifyEventsHeader, sigformat.HeaderValue(&f, r.value, r.body, []string{secret}))
	}
}

const hubSpotOldHeader = "X-HubSpot-Signature"

// hubSpotEscapes decodes the escapes that HubSpot decodes before it signs a URL.
var hubSpotEscapes = strings.NewReplacer(
	"%3A", ":", "%2F", "/", "%3F", "?", "%40", "@", "%21", "!", "%24", "$", "%27", "'", "%28", "(", "%29", ")", "%2A", "*", "%2C", ",", "%3B", ";")

// signHubSpotOld makes the signature of version 1 or 2, if the request had one. Both are plain hashes.
func signHubSpotOld(r *request, secret string, set func(name, value string)) {
	switch r.header("X-HubSpot-Signature-Version") {
	case "v1":
		set(hubSpotOldHeader, hex.EncodeToString(digest(secret, r.body)))
	case "v2":
		set(hubSpotOldHeader, hex.EncodeToString(digest(secret+r.method+r.url, r.body)))
	}
}

// digest returns the SHA-256 of prefix and body.
func digest(prefix string, body []byte) []byte {
	h := sha256.New()
	h.Write([]byte(prefix))
	h.Write(body)
	return h.Sum(nil)
}

// These bound the work of sorting a stranger's form. Twilio's forms have dozens of short fields.
const (
	maxFormBytes  = 256 << 10
	maxFormFields = 2048
)

// twilioFields returns the text that Twilio signs after the URL. That is a form's distinct fields in
// order, or nothing if the query has the body's hash. The content type is not signed, so it has no say.
func twilioFields(r *request) ([]byte, *Refusal) {
	if want := formValue(r.query, "bodySHA256"); want != "" {
		if !strings.EqualFold(want, hex.EncodeToString(digest("", r.body))) {
			return nil, wrongSignature("the body does not match the query's bodySHA256: let no proxy change the body")
		}
		return nil, nil
	}
	if len(r.body) > maxFormBytes || bytes.Count(r.body, []byte("&")) >= maxFormFields {
		return nil, wrongSignature("the form has more than %d bytes or %d fields, so it is not Twilio's", maxFormBytes, maxFormFields)
	}
	var fields [][2]string
	for field := range strings.SplitSeq(string(r.body), "&") {
		name, value, _ := strings.Cut(field, "=")
		name, nameErr := url.QueryUnescape(name)
		value, valueErr := url.QueryUnescape(value)
		if nameErr != nil || valueErr != nil {
			return nil, wrongSignature("the body is no form, and the query has no bodySHA256: let no proxy change them")
		}
		fields = append(fields, [2]string{name, value})
	}
	slices.SortFunc(fields, func(a, b [2]string) int { return cmp.Or(strings.Compare(a[0], b[0]), strings.Compare(a[1], b[1])) })
	text := make([]byte, 0, len(r.body))
	for _, f := range slices.Compact(fields) {
		text = append(append(text, f[0]...), f[1]...)
	}
	return text, nil
}

// telegramType returns the name of an update's one field besides its id.
func telegramType(r *request) string {
	for name := range members(r.document()) {
		if string(name) != "update_id" {
			return string(name)
		}
	}
	return ""
}
