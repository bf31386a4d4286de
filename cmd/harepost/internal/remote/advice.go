package remote

import (
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// A Failure is a failed attempt, with the objects whose settings may have caused it.
type Failure struct {
	Cause             string // a code, or an error that begins with one
	Credential        string // of a send
	Endpoint, Message string // ids
	AccountFlag       string // ends the suggested command
}

// Advice says what to do about an attempt that the address guard, a script or a credential has ended before its request.
// It returns "" for any other.
func (f Failure) Advice() string {
	code, _, _ := strings.Cut(f.Cause, ":")
	show := "credentials get " + terminal.Word(f.Credential)
	var text string
	switch {
	case f.Credential == "" && f.Endpoint == "":
		return ""
	case code == "address_blocked" && f.Endpoint != "":
		return "the server may not call this address: a customer must change its URL to a public one. Your own address must be in the server's --egress-allow; " +
			"if the endpoint is restricted and you trust its URL, also approve it with `harepost endpoints update --trust-target`"
	case code == "script_error":
		text, show = "the endpoint's script failed, so nothing was sent; to run it on this message, with a full key", "endpoints transformation try "+f.Endpoint+" --message "+f.Message
	case code == "tls_failure" && f.Credential == "" && (strings.Contains(f.Cause, "client certificate") || strings.Contains(f.Cause, "trusted authority")):
		text, show = "the receiver needs a client certificate or its own CA; check the endpoint's", "endpoints mtls show "+f.Endpoint
	case code == "oauth_failure", strings.Contains(f.Cause, "no new token"): // after a 401
		text = "the server got no token; check the token URL, and the client's id and secret"
		if strings.Contains(f.Cause, "invalid_grant") {
			text = "the token server has refused the refresh token; set a new one"
		}
		if f.Credential == "" {
			show = "endpoints oauth show " + f.Endpoint
		}
	case code == "credential_error":
		text = "the credential is deleted or may not reach the target, so nothing was sent; check its origins"
		if f.Credential == "" {
			show = "endpoints get " + f.Endpoint
		}
	default:
		return ""
	}
	return text + ": harepost " + show + f.AccountFlag
}
