package svixtoken

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/harepost/harepost/internal/textfile"
)

const minRSABits = 2048

// A Key verifies the tokens of one algorithm. It also signs them, unless it is a public key.
type Key struct {
	method    jwt.SigningMethod
	signing   any // nil for a public key
	verifying any
	hash      [sha256.Size]byte // of the secret as it was given
}

// NewKey returns a key for an algorithm; "" means HS256. For HS256, HS384 and HS512, secret is the
// key itself. For RS256, RS384, RS512 and EdDSA, it is a private or public key in PEM format.
// Errors never contain the secret.
func NewKey(algorithm string, secret []byte) (*Key, error) {
	algorithm = cmp.Or(algorithm, "HS256")
	k := &Key{method: jwt.GetSigningMethod(algorithm), hash: sha256.Sum256(secret)}
	var err error
	switch algorithm {
	case "HS256", "HS384", "HS512":
		err = k.setHMAC(secret)
	case "RS256", "RS384", "RS512", "EdDSA":
		err = k.setPEM(secret)
	default:
		err = fmt.Errorf("the algorithm is %q; it must be HS256, HS384, HS512, RS256, RS384, RS512 or EdDSA", algorithm)
	}
	if err != nil {
		return nil, err
	}
	return k, nil
}

func (k *Key) setHMAC(secret []byte) error {
	if len(secret) == 0 {
		return errors.New("the secret is empty")
	}
	// A public key that is mistaken for a shared secret would let anyone sign.
	if bytes.Contains(secret, []byte("-----BEGIN ")) {
		return errors.New("the secret is a PEM key, so the algorithm must be RS256, RS384, RS512 or EdDSA")
	}
	k.signing = bytes.Clone(secret)
	k.verifying = k.signing
	return nil
}

func (k *Key) setPEM(text []byte) error {
	pem, err := textfile.PEM(text)
	switch {
	case err != nil:
		return fmt.Errorf("%s needs a key in PEM format, but the secret %w", k.method.Alg(), err)
	case k.method == jwt.SigningMethodEdDSA:
		return k.setEd25519(pem)
	}
	return k.setRSA(pem)
}

func (k *Key) setRSA(pem []byte) error {
	var public *rsa.PublicKey
	if private, err := jwt.ParseRSAPrivateKeyFromPEM(pem); err == nil {
		k.signing, public = private, &private.PublicKey
	} else if public, err = jwt.ParseRSAPublicKeyFromPEM(pem); err != nil {
		return fmt.Errorf("%s needs a private or public RSA key in PEM format", k.method.Alg())
	}
	if bits := public.N.BitLen(); bits < minRSABits {
		return fmt.Errorf("the RSA key has %d bits; it must have at least %d", bits, minRSABits)
	}
	k.verifying = public
	return nil
}

func (k *Key) setEd25519(pem []byte) error {
	if private, err := jwt.ParseEdPrivateKeyFromPEM(pem); err == nil {
		k.signing, k.verifying = private, private.(ed25519.PrivateKey).Public()
	} else if k.verifying, err = jwt.ParseEdPublicKeyFromPEM(pem); err != nil {
		return errors.New("EdDSA needs a private or public Ed25519 key in PEM format")
	}
	return nil
}

// CanSign reports whether the key is a shared secret or a private key.
func (k *Key) CanSign() bool { return k.signing != nil }

// IsSecret reports, in constant time, whether text is the key's secret.
func (k *Key) IsSecret(text []byte) bool {
	hash := sha256.Sum256(text)
	return subtle.ConstantTimeCompare(hash[:], k.hash[:]) == 1
}

// Sign returns a token that is valid from now on.
func (k *Key) Sign(c Claims, now time.Time) (string, error) {
	if !k.CanSign() {
		return "", errors.New("a public key cannot sign a token: use the private key")
	}
	return jwt.NewWithClaims(k.method, c.encode(now)).SignedString(k.signing)
}

// Verify returns the claims of a token that is valid now. It accepts only the key's algorithm.
func (k *Key) Verify(token string, now time.Time) (Claims, error) {
	var p payload
	_, err := jwt.ParseWithClaims(token, &p, func(*jwt.Token) (any, error) { return k.verifying, nil },
		jwt.WithValidMethods([]string{k.method.Alg()}), jwt.WithStrictDecoding(), jwt.WithoutClaimsValidation())
	if err != nil {
		return Claims{}, ErrInvalid
	}
	return p.decode(now)
}
