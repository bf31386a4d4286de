package provider

import (
	"encoding/json/jsontext"
	"fmt"
	"net/http"

	"github.com/harepost/harepost/internal/sigformat"
)

// isSlackProbe reports whether r is Slack's check of the certificate, which has no signature.
func isSlackProbe(r *request) bool {
	const maxProbeBytes = 256
	return len(r.body) <= maxProbeBytes && r.header(r.Header) == "" && formValue(string(r.body), "ssl_check") == "1"
}

func slackHandshake(r *request, _ string) *Response {
	if r.field("type") != "url_verification" {
		return nil
	}
	return &Response{http.StatusOK, plainText, r.field("challenge")}
}

// zoomHandshake signs a text from the request. For an unverified request, that could be a forged event.
func zoomHandshake(r *request, secret string) *Response {
	if r.field("event") != "endpoint.url_validation" {
		return nil
	}
	token := r.field("payload.plainToken")
	f := sigformat.Format{SignedText: "{body}", Hash: "sha256", Encoding: "hex", Layout: "{signature}"}
	quoted, _ := jsontext.AppendQuote(nil, token) // invalid UTF-8 becomes U+FFFD
	signed := sigformat.HeaderValue(&f, r.value, []byte(token), []string{secret})
	return &Response{http.StatusOK, "application/json", fmt.Sprintf(`{"plainToken":%s,"encryptedToken":"%s"}`, quoted, signed)}
}

func discordHandshake(r *request, _ string) *Response {
	if r.field("type") != "0" {
		return nil
	}
	return &Response{Status: r.ResponseStatus, ContentType: r.ResponseContentType}
}

// metaHandshake needs no secret, because the verify token is its proof.
func metaHandshake(query, verifyToken string) (*Response, *Refusal) {
	var reason string
	challenge := formValue(query, "hub.challenge")
	switch {
	case formValue(query, "hub.mode") != "subscribe" || challenge == "":
		reason = "the query lacks hub.mode=subscribe or hub.challenge: let no proxy change it"
	case verifyToken == "":
		reason = "the inbox has no verify token: set one, and enter the same at Meta"
	case !equalTokens(formValue(query, "hub.verify_token"), verifyToken):
		reason = "hub.verify_token is not the inbox's verify token: enter that token at Meta, not the app secret"
	default:
		return &Response{http.StatusOK, plainText, challenge}, nil
	}
	return nil, refuse(http.StatusForbidden, "bad_handshake", "%s", reason)
}
