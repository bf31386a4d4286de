package provider

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/v2a"
)

// MaxSecretBytes bounds a secret.
const MaxSecretBytes = 1024

const standardPrefix = "whsec_"

// placeholder matches what an unset or unexpanded variable gives, and a secret that a dashboard has hidden.
var placeholder = regexp.MustCompile(`^(undefined|null|\$\{\w+\}|\$[A-Z]+_[A-Z_]+)$|\*{4}|[•…]`)

// ParseSecret returns a pasted secret as it is stored. Its error continues the field's name, and
// never repeats the secret.
func (p *Provider) ParseSecret(text string) (string, error) {
	secret := pasted.Unquote(text)
	switch {
	case p.Check == checkNone && secret == "":
		return "", nil
	case p.Check == checkNone:
		return "", errors.New("must be empty, because the inbox has no check: choose a provider that uses it")
	case secret == "":
		return "", fmt.Errorf("is empty: give the sender's %s", p.SecretName)
	case len(secret) > MaxSecretBytes:
		return "", fmt.Errorf("has %d bytes; the limit is %d", len(secret), MaxSecretBytes)
	case placeholder.MatchString(secret):
		return "", fmt.Errorf("is a placeholder or a masked value: reveal the sender's %s, and copy it again", p.SecretName)
	case p.Check == checkBasic && !strings.Contains(secret, ":"):
		return "", errors.New("must be a user name and a password, as in user:password")
	}
	at := strings.IndexFunc(secret, func(c rune) bool { return c != ' ' && pasted.IsInvisible(c) })
	if at >= 0 && p.Check != checkECDSA { // PEM has lines
		return "", fmt.Errorf("has %s: copy it again", pasted.At(text, strings.Index(text, secret)+at))
	} else if p.parseSecret != nil {
		return p.parseSecret(secret)
	}
	return secret, nil
}

// refusePrefixes returns a parser that refuses the values that people mistake for the secret.
func refusePrefixes(what string, prefixes ...string) func(string) (string, error) {
	return func(text string) (string, error) {
		for _, prefix := range prefixes {
			if strings.HasPrefix(text, prefix) {
				return "", fmt.Errorf("begins with %s, so it is %s", prefix, what)
			}
		}
		return text, nil
	}
}

// IsPlaceholder reports whether a stored secret only stands in for the provider's. A stranger may
// guess it, so it must neither verify nor sign.
func (p *Provider) IsPlaceholder(secret string) bool {
	return !strings.HasPrefix(secret, p.secretPrefix) || strings.EqualFold(secret, "later") || placeholder.MatchString(secret)
}

// SecretWarning says why a stored secret is a placeholder, or returns "".
func (p *Provider) SecretWarning(secret string) string {
	if !p.IsPlaceholder(secret) {
		return ""
	}
	why := "is a placeholder"
	if !strings.HasPrefix(secret, p.secretPrefix) {
		why = "lacks the prefix " + p.secretPrefix
	}
	return fmt.Sprintf("the secret %s, so it verifies no request: set the sender's %s", why, p.SecretName)
}

var twilioSID = regexp.MustCompile(`^(AC|SK)[0-9a-f]{32}$`)

func parseTwilioToken(text string) (string, error) {
	if twilioSID.MatchString(text) {
		return "", errors.New("is the SID of an account or an API key, not the auth token")
	}
	return text, nil
}

// parseStandardSecret returns "whsec_" and padded base64. Nearly every password is valid as URL-safe
// base64 without padding, so those forms need the prefix. A public key stays as it is.
func parseStandardSecret(text string) (string, error) {
	if v2a.IsKey(text) {
		if _, err := v2a.ParseKey(text); err != nil {
			return "", err
		}
		return text, nil
	}
	encoded, hasPrefix := strings.CutPrefix(strings.TrimPrefix(text, "v1,"), standardPrefix)
	key, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil && hasPrefix && !strings.HasPrefix(encoded, standardPrefix) {
		key, err = base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(encoded, "=")))
	}
	if err != nil || len(key) == 0 {
		return "", errors.New("must be whsec_ followed by base64: copy it again, or give it in base64 if the sender signs with its plain text")
	}
	secret := standardPrefix + base64.StdEncoding.EncodeToString(key)
	if len(secret) > MaxSecretBytes {
		return "", fmt.Errorf("has %d bytes with its prefix; the limit is %d", len(secret), MaxSecretBytes)
	}
	return secret, nil
}

func parseGitLabSecret(text string) (string, error) {
	if !strings.HasPrefix(text, standardPrefix) {
		return "", errors.New("must be GitLab's signing token, which begins with whsec_: for a secret token, choose the provider gitlab-token")
	}
	return parseStandardSecret(text)
}

func parseTelegramToken(text string) (string, error) {
	if !isName(text) || strings.Contains(text, ".") {
		return "", errors.New("must be 1 to 256 letters, digits, '-' or '_': it is the secret_token that you give to setWebhook, not the bot's token")
	}
	return text, nil
}

func parseDiscordKey(text string) (string, error) {
	key, err := hex.DecodeString(text)
	if err != nil || len(key) != ed25519.PublicKeySize {
		return "", errors.New("must be the application's public key, which has 64 hexadecimal digits, not its client secret or a bot's token")
	}
	return hex.EncodeToString(key), nil
}

// parseSendGridKey returns base64 of DER. It also reads PEM, even if its line breaks were lost or escaped.
func parseSendGridKey(text string) (string, error) {
	text = strings.NewReplacer("-----BEGIN PUBLIC KEY-----", "", "-----END PUBLIC KEY-----", "", `\n`, "").Replace(text)
	if text = strings.Join(strings.FieldsFunc(text, pasted.IsInvisible), ""); decodeECDSAKey(text) == nil {
		return "", errors.New("must be the Event Webhook's verification key, a public P-256 key in base64 (MFkw…) or PEM, not an API key")
	}
	return text, nil
}

// decodeECDSAKey returns the P-256 key in base64 of DER, or nil.
func decodeECDSAKey(text string) *ecdsa.PublicKey {
	der, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil
	}
	parsed, err := x509.ParsePKIXPublicKey(der)
	if key, ok := parsed.(*ecdsa.PublicKey); err == nil && ok && key.Curve == elliptic.P256() {
		return key
	}
	return nil
}
