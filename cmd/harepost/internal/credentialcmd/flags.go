package credentialcmd

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/credential"
)

// OAuthFlags describe an OAuth2 client.
type OAuthFlags struct {
	TokenURL     string           `name:"token-url" placeholder:"URL" help:"The URL from which the server gets OAuth2 tokens."`
	ClientID     string           `name:"client-id" placeholder:"ID" help:"The OAuth2 client's id."`
	ClientSecret flagvalue.Secret `name:"client-secret" placeholder:"@FILE" help:"The client's secret: @FILE, or - for standard input. The variable may hold the secret itself."`
	RefreshToken flagvalue.Secret `name:"refresh-token" placeholder:"@FILE" help:"Use the grant refresh_token with this token, in place of client_credentials. Same format as --client-secret."`
	AuthMethod   string           `name:"auth-method" enum:",client_secret_basic,client_secret_post,client_secret_jwt" default:"" placeholder:"METHOD" help:"client_secret_basic, client_secret_post or client_secret_jwt. Default: the first, or with --jwt-key the last."`
	Scopes       []string         `name:"scope" sep:"none" placeholder:"SCOPE" help:"A scope to ask for; may be repeated."`
	Params       string           `name:"params" placeholder:"JSON" help:"JSON object of strings with further parameters of token requests, such as audience. @FILE reads a file and - reads standard input."`
	Headers      []string         `name:"header" short:"H" sep:"none" placeholder:"NAME:VALUE" help:"A header for token requests; may be repeated. @FILE or - reads one header per line."`
	JWTKey       string           `name:"jwt-key" placeholder:"FILE" help:"PEM file with the RSA private key that signs the client's assertions, in place of a secret."`
	JWTKeyID     string           `name:"jwt-key-id" placeholder:"ID" help:"The id of that key at the token server."`
	JWTExpiry    time.Duration    `name:"jwt-expiry" placeholder:"DURATION" help:"How long an assertion is valid, in whole seconds up to 1h. Default: 5m."`
}

// Given reports whether any of the flags has a value.
func (f *OAuthFlags) Given() bool { return !reflect.ValueOf(*f).IsZero() }

// check rejects flags that are missing or do not go together.
func (f *OAuthFlags) check() error {
	switch hasKey := f.JWTKey != ""; {
	case f.TokenURL == "" || f.ClientID == "":
		return errors.New("OAuth2 needs --token-url and --client-id")
	case hasKey && (f.ClientSecret != "" || f.AuthMethod != "" && f.AuthMethod != credential.SignedJWT):
		return errors.New("--jwt-key cannot be combined with --client-secret, or with an --auth-method other than client_secret_jwt")
	case !hasKey && (f.AuthMethod == credential.SignedJWT || f.JWTKeyID != "" || f.JWTExpiry != 0):
		return errors.New("--auth-method client_secret_jwt, --jwt-key-id and --jwt-expiry require --jwt-key")
	case !hasKey && f.ClientSecret == "" && f.RefreshToken == "":
		return errors.New("OAuth2 needs --client-secret, --refresh-token or --jwt-key, also for a change: a stored secret is never used with new settings")
	case f.JWTExpiry < 0 || f.JWTExpiry%time.Second != 0:
		return fmt.Errorf("--jwt-expiry %s must be whole seconds and not negative", f.JWTExpiry)
	}
	return nil
}

// Read returns the client with its secrets.
func (f *OAuthFlags) Read(sh *terminal.Shell) (o *client.OAuthSpec, err error) {
	if err := f.check(); err != nil {
		return nil, exit.AsUsage(err)
	}
	o = &client.OAuthSpec{OAuthClient: client.OAuthClient{
		TokenURL: f.TokenURL, ClientID: f.ClientID, Scopes: f.Scopes,
		GrantType: credential.ClientCredentials, AuthMethod: cmp.Or(f.AuthMethod, credential.SecretBasic),
	}}
	if o.ClientSecret, err = f.ClientSecret.Read(sh, "--client-secret"); err != nil {
		return nil, err
	}
	if o.RefreshToken, err = f.RefreshToken.Read(sh, "--refresh-token"); err != nil {
		return nil, err
	} else if o.RefreshToken != "" {
		o.GrantType = credential.RefreshToken
	}
	if key, err := flagvalue.ReadPEM(sh, "--jwt-key", f.JWTKey); err != nil {
		return nil, err
	} else if key != "" {
		o.AuthMethod, o.JWT = credential.SignedJWT, &client.JWTKey{Key: key, KeyID: f.JWTKeyID, ExpirySeconds: int(f.JWTExpiry.Seconds())}
	}
	if f.Params != "" {
		if o.ExtraParams, err = flagvalue.ReadStrings(sh, "--params", f.Params); err != nil {
			return nil, err
		}
	}
	if o.ExtraHeaders, err = flagvalue.ReadHeaders(sh, f.Headers); errors.Is(err, flagvalue.ErrNotHeader) {
		err = exit.Usagef("a value of --header %w", flagvalue.ErrNotHeader) // the line may be a secret
	}
	return o, err
}

// MTLSFlags describe a client certificate, and the authorities of a receiver's certificate.
type MTLSFlags struct {
	Cert string `name:"cert" placeholder:"FILE" help:"PEM file with the client certificate and its intermediates, or - for standard input. It may also have the private key."`
	Key  string `name:"key" placeholder:"FILE" help:"PEM file with the certificate's private key, or - for standard input. The variable may hold the text itself."`
	CA   string `name:"ca" placeholder:"FILE" help:"PEM file with the only CAs to trust for the receiver's certificate. Default: the server's CAs."`
}

// Given reports whether any of the flags has a value.
func (f *MTLSFlags) Given() bool { return *f != MTLSFlags{} }

// Read returns the texts of the files.
func (f *MTLSFlags) Read(sh *terminal.Shell) (*client.MTLSSpec, error) {
	switch {
	case !f.Given():
		return nil, exit.Usagef("give --cert and --key for a client certificate, --ca for the receiver's CA, or all three")
	case f.Cert == "" && f.Key != "":
		return nil, exit.Usagef("--key requires --cert, which may name the same file")
	}
	identity, err := flagvalue.ReadPEM(sh, "--cert", f.Cert)
	if err == nil && f.Key != f.Cert {
		var key string
		key, err = flagvalue.ReadPEM(sh, "--key", f.Key)
		identity += key
	}
	if err != nil {
		return nil, err
	}
	if identity != "" && !strings.Contains(identity, "PRIVATE KEY-----") {
		return nil, exit.Usagef("the certificate needs its private key: name the file that has it with --key")
	}
	ca, err := flagvalue.ReadPEM(sh, "--ca", f.CA)
	return &client.MTLSSpec{Identity: identity, CA: ca}, err
}

// flagsByField has the flags for the fields of /api/v1.
var flagsByField = map[string]string{
	"origins": "--origin", "tokenUrl": "--token-url", "clientId": "--client-id", "clientSecret": "--client-secret",
	"refreshToken": "--refresh-token", "scopes": "--scope", "extraParams": "--params", "extraHeaders": "--header",
	"secretBase64": "--jwt-key", "secretId": "--jwt-key-id", "tokenExpirySecs": "--jwt-expiry", "identity": "--cert and --key", "ca": "--ca", "cert": "--ca",
}

var word = regexp.MustCompile(`\w+`)

// NameFlag adds to a refusal the flag for the first field that it names.
func NameFlag(err error) error {
	if exit.StatusOf(err) != exit.Refused {
		return err
	}
	for _, w := range word.FindAllString(err.Error(), -1) {
		if flag := flagsByField[credential.CamelCase(w)]; flag != "" {
			return fmt.Errorf("%w (see %s)", err, flag)
		}
	}
	return err
}
