package sendreq

import (
	"regexp"

	"github.com/harepost/harepost/api/internal/problem"
)

var credentialName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,63}$`)

// CheckCredentialName validates the name of a stored credential. The error does not repeat the value,
// because a sender may have mistaken the field for the secret itself.
func CheckCredentialName(field, name string) error {
	if !credentialName.MatchString(name) {
		return problem.Refused(field, "it must be the name of a stored credential: 1 to 64 letters, digits, '-', '_' or '.', beginning with a letter or digit")
	}
	return nil
}

func (r *Request) readCredential() error {
	name, given, err := r.ReadString("credential")
	if err != nil || !given {
		return err
	}
	r.Send.Credential = alias(name)
	return CheckCredentialName("credential", r.Send.Credential)
}
