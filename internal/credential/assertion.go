package credential

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"strings"

	"github.com/harepost/harepost/internal/pasted"
)

// The algorithms of assertions. They are stored.
const (
	RS256 = "RS256"
	PS256 = "PS256"
	ES256 = "ES256"
)

const defaultJWTSeconds, maxJWTSeconds = 300, 3600

// JWTOptions are the settings of assertions that release 0.3.0 lacks. Each is empty for its default.
type JWTOptions struct {
	Algorithm    string // default: RS256
	Audience     string // default: the token URL
	X5T, X5TS256 string // the SHA-1 and the SHA-256 of the key's certificate, as bytes
}

// JWTInput describes the key that signs a client's assertions.
type JWTInput struct {
	SecretBase64     string
	SigningAlgorithm string
	SecretID         string
	TokenExpirySecs  int
	Audience         string
	Certificate      string
	X5T              string
	X5TS256          string
}

const keyField = "jwt_params.secret_base64"

// Signer returns the key of a client's assertions, or nil.
func (o *OAuth) Signer() crypto.Signer { return parseKey([]byte(o.JWTKey)) }

func (o *OAuth) setJWT(in *JWTInput) error {
	switch {
	case in == nil || in.SecretBase64 == "":
		return invalid(keyField, "is required with %s: give an RSA or P-256 private key as PEM, or as the base64 of PEM or DER", SignedJWT)
	case in.TokenExpirySecs < 0 || in.TokenExpirySecs > maxJWTSeconds:
		return invalid("jwt_params.token_expiry_secs", "must be from 1 to %d, not %d", maxJWTSeconds, in.TokenExpirySecs)
	}
	if err := cmp.Or(checkSize(keyField, len(in.SecretBase64), MaxTokenBytes), checkSize("jwt_params.secret_id", len(in.SecretID), maxNameBytes),
		checkSize("jwt_params.audience", len(in.Audience), maxNameBytes)); err != nil {
		return err
	}
	b, err := decodeSigningKey(in.SecretBase64)
	if err != nil {
		return err
	}
	key, err := b.onlyKey(keyField)
	if err != nil {
		return err
	}
	o.JWTKeyID, o.JWTSeconds, o.JWT.Audience = in.SecretID, cmp.Or(in.TokenExpirySecs, defaultJWTSeconds), pasted.Trim(in.Audience)
	return cmp.Or(o.setSigner(key, in.SigningAlgorithm), o.JWT.setThumbprints(in, key, b))
}

// decodeSigningKey is decodePEM, which also takes the base64 of PEM, or of a key in DER.
func decodeSigningKey(text string) (bundle, error) {
	if decoded := decodeBase64(text); len(decoded) > 0 && !strings.Contains(text, "-----") {
		if key := parseKey(decoded); key != nil {
			return bundle{keys: []crypto.Signer{key}}, nil
		}
		text = string(decoded)
	}
	if strings.HasPrefix(pasted.Trim(text), "{") && strings.Contains(text, `"kty"`) {
		return bundle{}, invalid(keyField, "is a JSON Web Key: give the private key as PEM")
	}
	return decodePEM(keyField, text)
}

// decodeBase64 reads either alphabet, with any white space and padding. It returns nil for other text.
func decodeBase64(text string) []byte {
	text = strings.Join(strings.FieldsFunc(pasted.Unquote(text), pasted.IsInvisible), "")
	decoded, err := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/", "=", "").Replace(text))
	if err != nil {
		return nil
	}
	return decoded
}

// setSigner stores a key and its algorithm, whose default follows from the key.
func (o *OAuth) setSigner(key crypto.Signer, algorithm string) error {
	const field = "jwt_params.signing_algorithm"
	algorithm = strings.ToUpper(pasted.Trim(algorithm))
	if k, ok := key.(*ecdsa.PrivateKey); ok && k.Curve == elliptic.P256() {
		der, _ := x509.MarshalECPrivateKey(k) // it knows this curve
		o.JWTKey, o.JWT.Algorithm = string(der), ES256
		if algorithm != "" && algorithm != ES256 {
			return invalid(field, "must be ES256 for a P-256 key, not %.40q", algorithm)
		}
		return nil
	}
	k, ok := key.(*rsa.PrivateKey)
	switch {
	case !ok:
		return invalid(keyField, "must be an RSA private key for RS256 or PS256, or one on the curve P-256 for ES256")
	case algorithm == PS256:
		o.JWT.Algorithm = PS256
	case algorithm != "" && algorithm != RS256:
		return invalid(field, "must be RS256 or PS256 for an RSA key, not %.40q", algorithm)
	}
	o.JWTKey = string(x509.MarshalPKCS1PrivateKey(k))
	return nil
}

// setThumbprints takes the given thumbprints, or else both of the key's certificate. That stands in its
// own field, or in b beside the key.
func (j *JWTOptions) setThumbprints(in *JWTInput, key crypto.Signer, b bundle) (err error) {
	field, noMatch := keyField, "has a private key that belongs to none of its certificates"
	if in.Certificate != "" {
		field, noMatch = "jwt_params.certificate", "must have the certificate of the signing key"
		if b, err = decodePEM(field, in.Certificate); err != nil {
			return err
		}
	}
	var short, long string
	if own := b.indexOf(key); own >= 0 {
		a, b := sha1.Sum(b.certs[own].Raw), sha256.Sum256(b.certs[own].Raw)
		short, long = string(a[:]), string(b[:])
	} else if len(b.certs) > 0 || in.Certificate != "" {
		return invalid(field, "%s", noMatch)
	}
	if in.X5T == "" && in.X5TS256 == "" {
		j.X5T, j.X5TS256 = short, long
		return nil
	}
	if j.X5T, err = parseThumbprint("jwt_params.x5t", in.X5T, sha1.Size, short); err == nil {
		j.X5TS256, err = parseThumbprint("jwt_params.x5t_s256", in.X5TS256, sha256.Size, long)
	}
	return err
}

// parseThumbprint reads hex as Entra, Windows and openssl print it, or base64 as a JWT has it. want is
// the thumbprint of the certificate, if that is known.
func parseThumbprint(field, text string, size int, want string) (string, error) {
	if text == "" {
		return "", nil
	}
	if _, value, isLabeled := strings.Cut(text, "Fingerprint="); isLabeled {
		text = value
	}
	digits := strings.FieldsFunc(pasted.Unquote(text), func(r rune) bool { return r == ':' || pasted.IsInvisible(r) })
	sum, err := hex.DecodeString(strings.Join(digits, ""))
	if err != nil {
		sum = decodeBase64(text)
	}
	switch {
	case len(sum) != size:
		return "", invalid(field, "must be a certificate's thumbprint of %d hex digits, or its base64: x5t takes SHA-1, and x5t_s256 takes SHA-256", 2*size)
	case want != "" && string(sum) != want:
		return "", invalid(field, "is not the thumbprint of the given certificate, which is %X: remove it", want)
	}
	return string(sum), nil
}
