package servers

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"maps"
	"slices"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/textfile"
	"github.com/harepost/harepost/internal/weburl"
)

// accountSecrets are the values of one account that the API hides and the user supplies.
type accountSecrets struct {
	SignatureSecret string                       `json:"signature_secret"`
	Credentials     map[string]credentialSecrets `json:"credentials"`
}

// credentialSecrets has the hidden fields of a client.CredentialSpec.
type credentialSecrets struct {
	OAuth struct {
		ClientSecret string            `json:"client_secret"`
		RefreshToken string            `json:"refresh_token"`
		JWT          *client.JWTKey    `json:"jwt_params"`
		ExtraParams  map[string]string `json:"extra_params"`
		ExtraHeaders map[string]string `json:"extra_headers"`
	} `json:"oauth"`
	MTLS client.MTLSSpec `json:"mtls"`
}

const accountSecretsExample = `{"shop": {"signature_secret": "...", "credentials": {"erp": {
    "oauth": {"client_secret": "..."}, "mtls": {"identity": "PEM", "ca": "PEM"}}}}}`

// readAccountSecrets returns the file's values by the name of their account. No error repeats one.
func readAccountSecrets(sh *terminal.Shell, file string) (secrets map[string]accountSecrets, err error) {
	if file == "" {
		return nil, nil
	}
	text, err := flagvalue.ReadObject(sh, "--secrets", "@"+strings.TrimPrefix(file, "@"))
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if d.Decode(&secrets) == nil {
		return secrets, nil
	}
	return nil, exit.Usagef("--secrets: the format is %s; each field is optional, and oauth may also have refresh_token, jwt_params, extra_params and extra_headers",
		strings.Join(strings.Fields(accountSecretsExample), " "))
}

// fill returns a credential with the supplied values, and the fields that it still lacks.
func (s credentialSecrets) fill(c client.Credential) (spec client.CredentialSpec, lacks []string) {
	need := func(isMissing bool, field string) {
		if isMissing {
			lacks = append(lacks, field)
		}
	}
	unmask := func(field string, shown, given map[string]string) map[string]string {
		values := maps.Clone(shown)
		for _, name := range slices.Sorted(maps.Keys(shown)) {
			if shown[name] != weburl.Masked {
				continue
			}
			values[name] = ""
			for other, value := range given {
				if other == name || field == "extra_headers" && strings.EqualFold(other, name) {
					values[name] = value
				}
			}
			need(values[name] == "", "oauth."+field+"."+name)
		}
		return values
	}
	spec.Origins = c.Origins
	if c.OAuth != nil {
		given := s.OAuth
		o := &client.OAuthSpec{OAuthClient: *c.OAuth, ClientSecret: given.ClientSecret, RefreshToken: given.RefreshToken}
		if o.AuthMethod == credential.SignedJWT {
			o.JWT = svixapi.CopyJWTKey(o.Assertions, given.JWT)
			need(o.JWT.Key == "", "oauth.jwt_params.secret_base64")
		}
		need(o.GrantType == credential.RefreshToken && o.RefreshToken == "", "oauth.refresh_token")
		need(credential.NeedsSecret(o.GrantType, o.AuthMethod) && o.ClientSecret == "", "oauth.client_secret")
		o.ExtraParams, o.ExtraHeaders = unmask("extra_params", o.ExtraParams, given.ExtraParams), unmask("extra_headers", o.ExtraHeaders, given.ExtraHeaders)
		spec.OAuth = o
	}
	if c.MTLS != nil {
		lacks = append(lacks, lackOfPEM("mtls.identity", s.MTLS.Identity, c.MTLS.Certificates)...)
		lacks = append(lacks, lackOfPEM("mtls.ca", s.MTLS.CA, c.MTLS.CA)...)
		spec.MTLS = &s.MTLS
	}
	return spec, lacks
}

// lackOfPEM describes what a field needs, unless its text has all the given certificates.
func lackOfPEM(field, text string, certificates []client.Certificate) []string {
	blocks, err := textfile.PEM([]byte(text))
	if err != nil && text != "" {
		return []string{field + " as valid PEM (it " + err.Error() + ")"}
	}
	found := map[string]bool{}
	for block, rest := pem.Decode(blocks); block != nil; block, rest = pem.Decode(rest) {
		sum := sha256.Sum256(block.Bytes)
		found[hex.EncodeToString(sum[:])] = true
	}
	if slices.ContainsFunc(certificates, func(c client.Certificate) bool { return !found[c.Fingerprint] }) {
		return []string{field + " with the original's certificates"}
	}
	return nil
}
