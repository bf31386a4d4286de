package commands

import (
	"cmp"
	"strconv"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// checkCertificates reports the certificates of credentials and endpoints that expire soon.
func (s *survey) checkCertificates() error {
	var list client.ExpiryList
	if err := s.api.Get(s.ctx, "/v1/certificates?limit="+strconv.Itoa(maxFindings), &list); err != nil {
		return err
	}
	for _, e := range list.Data {
		owner, command := "credential "+e.Credential, s.commandFor(e.AccountID, "credentials get", terminal.Word(e.Credential))
		if c := e.Customer; c != nil {
			owner = c.Application.Name + ": " + c.Endpoint.URL
			command = s.commandFor(e.AccountID, "endpoints mtls show", terminal.Word(cmp.Or(c.Application.UID, c.Application.ID)), c.Endpoint.ID)
		} else if e.Credential == "" { // the endpoint has just been deleted
			continue
		}
		verb := "expires"
		if e.ExpiresAt.Before(s.now) {
			verb = "expired"
		}
		s.addWarning("credential_certificate", command, "%s has a certificate that %s %s", owner, verb, terminal.MomentText(&e.ExpiresAt, s.now))
	}
	if list.Total > len(list.Data) {
		command := "harepost credentials expiring --all-accounts"
		if s.acrossAccounts() == "" {
			command = s.commandFor("", "credentials expiring")
		}
		s.addWarning("credential_certificate", command, "%s have expired or soon will", countOfMore(list.Total, false, "certificates"))
	}
	return nil
}
