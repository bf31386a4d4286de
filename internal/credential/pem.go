package credential

import (
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"regexp"
	"slices"
	"strings"

	"github.com/harepost/harepost/internal/textfile"
)

// A bundle is the content of a PEM text, without repetitions.
type bundle struct {
	certs []*x509.Certificate
	keys  []crypto.Signer
}

var lockedKey = regexp.MustCompile(`-----BEGIN ENCRYPTED|Proc-Type:\s*4,\s*ENCRYPTED`)

// besideKeys are the blocks that tools write beside a key, and that add nothing to it.
var besideKeys = []string{"EC PARAMETERS", "DH PARAMETERS", "PUBLIC KEY", "RSA PUBLIC KEY", "CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST"}

// decodePEM reads the certificates and keys of a text. It names each block that it cannot use.
func decodePEM(field, text string) (b bundle, err error) {
	if err := checkSize(field, len(text), MaxPEMBytes); err != nil {
		return b, err
	}
	normal, err := textfile.PEM([]byte(text))
	if err != nil {
		return b, invalid(field, "%v", err)
	}
	if lockedKey.Match(normal) {
		return b, invalid(field, "has a private key with a password: remove that with openssl pkey -in FILE")
	}
	blocks, unused := 0, ""
	for block, rest := pem.Decode(normal); block != nil; block, rest = pem.Decode(rest) {
		blocks++
		if slices.Contains(besideKeys, block.Type) {
			unused = block.Type
		} else if err := b.add(field, block); err != nil {
			return b, err
		}
	}
	switch {
	case blocks == 0 || strings.Count(string(normal), "-----BEGIN") > blocks:
		return b, invalid(field, "has a PEM block that is cut short or changed, so copy it again")
	case len(b.certs)+len(b.keys) == 0:
		return b, invalid(field, "has only a block of the type %s, which is neither a certificate nor a private key", unused)
	}
	return b, nil
}

func (b *bundle) add(field string, block *pem.Block) error {
	switch kind := block.Type; {
	case kind == "CERTIFICATE":
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return invalid(field, "has a certificate that cannot be read: %v", err)
		}
		if !slices.ContainsFunc(b.certs, cert.Equal) {
			b.certs = append(b.certs, cert)
		}
	case kind == "OPENSSH PRIVATE KEY":
		return invalid(field, "has a private key in the format of OpenSSH: convert a copy with ssh-keygen -p -m PKCS8 -f FILE")
	case strings.HasSuffix(kind, "PRIVATE KEY"):
		key := parseKey(block.Bytes)
		if key == nil {
			return invalid(field, "has a private key that cannot be read: it must be RSA, ECDSA with a NIST curve, or Ed25519")
		}
		if !slices.ContainsFunc(b.keys, func(other crypto.Signer) bool { return isPair(key, other.Public()) }) {
			b.keys = append(b.keys, key)
		}
	case strings.HasPrefix(kind, "PKCS") && strings.Contains(kind, "7"), kind == "CMS":
		return invalid(field, "has a PKCS #7 bundle (.p7b) whose certificates cannot be read: convert it with openssl pkcs7 -print_certs -in FILE")
	default:
		return invalid(field, "has a block of the type %.40q, which is not supported: remove it", kind)
	}
	return nil
}

// onlyKey returns the bundle's private key.
func (b *bundle) onlyKey(field string) (crypto.Signer, error) {
	switch {
	case len(b.keys) == 0:
		return nil, invalid(field, "must have one private key, but has only certificates")
	case len(b.keys) > 1:
		return nil, invalid(field, "must have one private key, but has %d different ones: remove the others", len(b.keys))
	}
	if k, ok := b.keys[0].(*rsa.PrivateKey); ok && (k.N.BitLen() < minRSABits || k.N.BitLen() > maxRSABits) {
		return nil, invalid(field, "has an RSA key of %d bits; it must have %d to %d", k.N.BitLen(), minRSABits, maxRSABits)
	}
	return b.keys[0], nil
}

// indexOf returns the position of a key's certificate, or -1.
func (b *bundle) indexOf(key crypto.Signer) int {
	return slices.IndexFunc(b.certs, func(c *x509.Certificate) bool { return isPair(key, c.PublicKey) })
}

func isPair(key crypto.Signer, public crypto.PublicKey) bool {
	return key.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(public)
}

// parseKey returns nil unless der is a key that can sign.
func parseKey(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	key, _ := x509.ParsePKCS8PrivateKey(der)
	signer, _ := key.(crypto.Signer)
	return signer
}
