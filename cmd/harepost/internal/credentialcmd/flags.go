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
	AuthMethod   string           `name:"auth-method" enum:",client_secret_basic,client_secret_post,client_secret_jwt,tls_client_auth" default:"" placeholder:"METHOD" help:"client_secret_basic, client_secret_post, client_secret_jwt, or tls_client_auth for a client with only a certificate. Default: the first, or with --jwt-key the third."`
	Scopes       []string         `name:"scope" sep:"none" placeholder:"SCOPE" help:"A scope to ask for; may be repeated."`
	Params       string           `name:"params" placeholder:"JSON" help:"JSON object of strings with further parameters of token requests, such as audience. @FILE reads a file and - reads standard input."`
	Headers      []string         `name:"header" short:"H" sep:"none" placeholder:"NAME:VALUE" help:"A header for token requests; may be repeated. @FILE or - reads one header per line."`
	JWTKey       string           `name:"jwt-key" placeholder:"FILE" help:"PEM file with the RSA or P-256 private key that signs the client's assertions, in place of a secret."`
	JWTKeyID     string           `name:"jwt-key-id" placeholder:"ID" help:"The id of that key at the token server."`
	JWTExpiry    time.Duration    `name:"jwt-expiry" placeholder:"DURATION" help:"How long an assertion is valid, in whole seconds up to 1h. Default: 5m."`
	JWTAlgorithm string           `name:"jwt-algorithm" placeholder:"NAME" help:"RS256 or PS256 for an RSA key, ES256 for a P-256 key. Default: RS256 or ES256."`
	JWTAudience  string           `name:"jwt-audience" placeholder:"TEXT" help:"The audience of assertions, such as the issuer's URL. Default: the token URL."`
	JWTCert      string           `name:"jwt-cert" placeholder:"FILE" help:"PEM file with the key's certificate, whose thumbprints Entra and AD FS need. It may also stand in the key's file."`
	JWTX5T       string           `name:"jwt-x5t" placeholder:"HEX" help:"The SHA-1 thumbprint of that certificate, in place of the file."`
	JWTX5TS256   string           `name:"jwt-x5t-s256" placeholder:"HEX" help:"Its SHA-256 thumbprint, likewise."`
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
	case !hasKey && (f.AuthMethod == credential.SignedJWT || f.JWTExpiry != 0 || f.JWTKeyID+f.JWTAlgorithm+f.JWTAudience+f.JWTCert+f.JWTX5T+f.JWTX5TS256 != ""):
		return errors.New("--auth-method client_secret_jwt and the other flags for assertions require --jwt-key")
	case !hasKey && f.ClientSecret == "" && f.RefreshToken == "" && f.AuthMethod != credential.CertificateOnly:
		return errors.New("OAuth2 needs --client-secret, --refresh-token or --jwt-key, also for a change: a stored secret is never used with new settings. " +
			"A client with only a certificate needs --auth-method tls_client_auth")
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
	if f.JWTKey != "" {
		o.AuthMethod = credential.SignedJWT
		if o.JWT, err = f.readJWT(sh); err != nil {
			return nil, err
		}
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

func (f *OAuthFlags) readJWT(sh *terminal.Shell) (k *client.JWTKey, err error) {
	k = &client.JWTKey{
		KeyID: f.JWTKeyID, ExpirySeconds: int(f.JWTExpiry.Seconds()), Algorithm: f.JWTAlgorithm, Audience: f.JWTAudience, X5T: f.JWTX5T, X5TS256: f.JWTX5TS256,
	}
	if k.Key, err = flagvalue.ReadPEM(sh, "--jwt-key", f.JWTKey); err != nil {
		return nil, err
	} else if f.JWTCert == f.JWTKey { // the standard input can be read only once
		k.Certificate = k.Key
		return k, nil
	}
	k.Certificate, err = flagvalue.ReadPEM(sh, "--jwt-cert", f.JWTCert)
	return k, err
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
	"secretBase64": "--jwt-key", "secretId": "--jwt-key-id", "tokenExpirySecs": "--jwt-expiry", "authMethod": "--auth-method",
	"signingAlgorithm": "--jwt-algorithm", "audience": "--jwt-audience", "jwtParams.certificate": "--jwt-cert", "x5t": "--jwt-x5t", "x5tS256": "--jwt-x5t-s256",
	"identity": "--cert and --key", "ca": "--ca", "cert": "--ca",
}

var word = regexp.MustCompile(`jwt_?[pP]arams\.certificate|\w+`)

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
