package credentialcmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/weburl"
)

// PrintOAuth prints the fields of an OAuth2 client.
func PrintOAuth(sh *terminal.Shell, o *client.OAuthClient) {
	terminal.PrintField(sh, "token url", weburl.Mask(o.TokenURL))
	terminal.PrintField(sh, "client id", o.ClientID)
	terminal.PrintField(sh, "grant", o.GrantType)
	terminal.PrintField(sh, "auth method", o.AuthMethod)
	if k := o.Assertions; k != nil {
		terminal.PrintField(sh, "assertions", fmt.Sprintf("%s, valid for %d s", k.Algorithm, k.ExpirySeconds))
		terminal.PrintField(sh, "key id", k.KeyID)
		terminal.PrintField(sh, "audience", k.Audience)
		terminal.PrintField(sh, "x5t", k.X5T)
		terminal.PrintField(sh, "x5t#S256", k.X5TS256)
	}
	terminal.PrintField(sh, "scopes", strings.Join(o.Scopes, " "))
	for _, name := range slices.Sorted(maps.Keys(o.ExtraParams)) {
		terminal.PrintField(sh, "parameter", name+"="+o.ExtraParams[name])
	}
	for _, name := range slices.Sorted(maps.Keys(o.ExtraHeaders)) {
		terminal.PrintField(sh, "header", name+": "+o.ExtraHeaders[name])
	}
}

// PrintMTLS prints certificates, and their warnings to the standard error.
func PrintMTLS(sh *terminal.Shell, t *client.MTLS) {
	printCertificates(sh, "certificate", t.Certificates)
	printCertificates(sh, "ca", t.CA)
	terminal.PrintField(sh, "expires", terminal.MomentText(&t.ExpiresAt, time.Now()))
	for _, w := range t.Warnings {
		fmt.Fprintln(sh.Err, "warning:", terminal.Printable(w))
	}
}

func printCertificates(sh *terminal.Shell, label string, certificates []client.Certificate) {
	for _, c := range certificates {
		terminal.PrintField(sh, label, fmt.Sprintf("%s, from %s, until %s", c.Subject, c.Issuer, terminal.TimeText(&c.ExpiresAt)))
		terminal.PrintField(sh, "", "SHA-256 "+c.Fingerprint)
	}
}
