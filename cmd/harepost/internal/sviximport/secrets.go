package sviximport

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
)

// Secrets holds values that the source hides and the user supplies, by endpoint id.
type Secrets map[string]Supplied

// Supplied has the hidden values of one endpoint.
type Supplied struct {
	Secret          string                    `json:"secret"` // an Ed25519 private key
	Headers         map[string]string         `json:"headers"`
	OAuth           svixapi.OAuthSecrets      `json:"oauth"`
	MTLS            struct{ Identity string } `json:"mtls"`
	SignatureSecret string                    `json:"signatureSecret"`

	// Only a move reads the secrets that a rotation has replaced.
	OldSecret          string `json:"oldSecret"`
	OldSignatureSecret string `json:"oldSignatureSecret"`
}

// ReadSecrets reads the file of --secrets, which may be empty or "-".
func ReadSecrets(sh *terminal.Shell, file string) (Secrets, error) {
	if file == "" {
		return nil, nil
	}
	text, err := flagvalue.ReadObject(sh, "--secrets", "@"+strings.TrimPrefix(file, "@"))
	if err != nil {
		return nil, err
	}
	secrets, err := ParseSecrets(text)
	if err != nil {
		return nil, exit.Usagef("--secrets: %w", err)
	}
	return secrets, nil
}

// ParseSecrets parses and checks the JSON form of Secrets. Its errors contain no secret.
func ParseSecrets(text json.RawMessage) (Secrets, error) {
	var secrets Secrets
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&secrets); err != nil {
		return nil, errors.New(`the format is {"ep_...": {"headers": {"NAME": "VALUE"}, "secret": "whsk_...", "signatureSecret": "...", ` +
			`"oldSecret": "...", "oldSignatureSecret": "...", ` +
			`"mtls": {"identity": "PEM"}, "oauth": {"clientSecret": "...", "refreshToken": "...", "jwtParams": {"secretBase64": "..."}, ` +
			`"extraParams": {}, "extraHeaders": {}}}}, in which each field is optional`)
	}
	for id, given := range secrets {
		if _, ok := fanout.EndpointPrefix.Parse(id); !ok {
			return nil, fmt.Errorf("%q is not an endpoint id (ep_...)", id)
		}
		if given.Secret == "" {
			continue
		}
		var err error
		if given.Secret, err = fanout.ParseSecret(given.Secret); err != nil {
			return nil, fmt.Errorf("%s: %w", id, err)
		}
		secrets[id] = given
	}
	return secrets, nil
}

// fill returns a copy of e with the supplied values in place of hidden ones. It ignores empty
// values, and a private key that does not belong to the source's public key.
func (s Secrets) fill(e endpoint) *endpoint {
	given := s[e.ID]
	if e.hasHiddenKey() && fanout.PublicSecret(given.Secret) == e.Secret {
		e.Secret = given.Secret
	}
	e.Headers = maps.Collect(maps.All(e.Headers))
	e.hiddenHeaders = slices.DeleteFunc(slices.Clone(e.hiddenHeaders), func(hidden string) bool {
		value := valueFold(given.Headers, hidden)
		if value != "" {
			e.Headers[hidden] = value
		}
		return value != ""
	})
	return &e
}

// valueFold returns a value that is not empty, and whose name is equal to name in any case; or "".
func valueFold(values map[string]string, name string) string {
	for n, value := range values {
		if strings.EqualFold(n, name) && value != "" {
			return value
		}
	}
	return ""
}
