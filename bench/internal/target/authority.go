package target

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"
)

// A Chain is the shape of a host's certificate chain. The named ones imitate public chains: a leaf
// and an intermediate issuer under an RSA-4096 root.
type Chain string

// The shapes of chains.
const (
	chainShort Chain = ""      // a P-256 leaf directly under a P-256 root, which is quick to create
	ChainP384  Chain = "P-384" // a P-256 leaf and a P-384 issuer
	ChainP256  Chain = "P-256" // a P-256 leaf and a P-256 issuer
	ChainRSA   Chain = "RSA"   // an RSA-2048 leaf and an RSA-2048 issuer
)

// An authority is a root certificate and the keys under it. Its JSON form is the file of
// [SaveAuthority]. The key of a public root is discarded once it has signed the issuers.
type authority struct {
	Root    []byte               `json:"root"` // DER
	Issuers map[Chain]issuerKeys `json:"issuers"`
}

// issuerKeys are what an issuer is made from. All its leaves share one key.
type issuerKeys struct {
	Certificate []byte `json:"certificate"` // DER
	Key         []byte `json:"key"`         // PKCS #8
	LeafKey     []byte `json:"leaf_key"`
}

// authorityValidity is how long a saved authority can be used.
const authorityValidity = 365 * 24 * time.Hour

// newAuthority creates an authority for the given public chains, or without any for chainShort.
func newAuthority(chains []Chain) (*authority, error) {
	rootKey, err := newRootKey(len(chains) > 0)
	if err != nil {
		return nil, err
	}
	root, err := createCA(caTemplate("Root X1"), nil, rootKey, rootKey)
	if err != nil {
		return nil, err
	}
	a := &authority{Root: root.Raw, Issuers: make(map[Chain]issuerKeys)}
	if len(chains) == 0 {
		return a, a.add(chainShort, root, rootKey, rootKey)
	}
	for _, chain := range chains {
		if _, known := a.Issuers[chain]; known {
			continue
		}
		key, leafKey, err := chain.newKeys()
		if err != nil {
			return nil, err
		}
		template := caTemplate(string(chain))
		template.MaxPathLenZero = true
		addPublicFields(template, "x1")
		cert, err := createCA(template, root, key, rootKey)
		if err != nil {
			return nil, err
		}
		if err := a.add(chain, cert, key, leafKey); err != nil {
			return nil, err
		}
	}
	return a, nil
}

func newRootKey(public bool) (crypto.Signer, error) {
	if !public {
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	//lint:ignore SA1019 Four primes are found ten times as fast as two, and a client cannot tell.
	return rsa.GenerateMultiPrimeKey(rand.Reader, 4, 4096)
}

// newKeys generates the keys of a public chain's issuer and leaves.
func (c Chain) newKeys() (issuer, leaf crypto.Signer, err error) {
	var leafErr error
	switch c {
	case ChainP384:
		issuer, err = ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
		leaf, leafErr = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case ChainP256:
		issuer, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		leaf, leafErr = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case ChainRSA:
		issuer, err = rsa.GenerateKey(rand.Reader, 2048)
		leaf, leafErr = rsa.GenerateKey(rand.Reader, 2048)
	default:
		err = fmt.Errorf("unknown chain %q", c)
	}
	return issuer, leaf, errors.Join(err, leafErr)
}

func caTemplate(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject:   pkix.Name{Country: []string{"US"}, Organization: []string{"Harepost benchmark"}, CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(authorityValidity),
		IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

// addPublicFields adds the extensions that public issuers and leaves have in common. Its URLs are
// under .invalid, so a client that follows them reaches nothing.
func addPublicFields(c *x509.Certificate, parent string) {
	domainValidated, _ := x509.ParseOID("2.23.140.1.2.1") // the text is valid
	c.Policies = []x509.OID{domainValidated}
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	c.IssuingCertificateURL = []string{"http://" + parent + ".i.ca.invalid/"}
	c.CRLDistributionPoints = []string{"http://" + parent + ".c.ca.invalid/17.crl"}
}

// createCA signs a CA's certificate. Without a parent, it is self-signed.
func createCA(template, parent *x509.Certificate, key, parentKey crypto.Signer) (*x509.Certificate, error) {
	if parent == nil {
		parent = template
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), parentKey)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

func (a *authority) add(chain Chain, cert *x509.Certificate, key, leafKey crypto.Signer) error {
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	leafDER, leafErr := x509.MarshalPKCS8PrivateKey(leafKey)
	a.Issuers[chain] = issuerKeys{cert.Raw, keyDER, leafDER}
	return errors.Join(err, leafErr)
}

// pem returns the root certificate in PEM.
func (a *authority) pem() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Root})
}

// SaveAuthority creates keyFile, for [Options.Authority], unless it exists. It writes the root
// certificate to caFile, so that a server can be set up once to trust the receivers of many runs.
func SaveAuthority(keyFile, caFile string) error {
	old, absent := os.ReadFile(caFile)
	a, err := readAuthority(keyFile)
	switch {
	case !errors.Is(absent, fs.ErrNotExist) && (err == nil && !bytes.Equal(old, a.pem()) || errors.Is(err, fs.ErrNotExist)):
		err = fmt.Errorf("%s exists and is not its certificate: delete it, or choose another name", caFile)
	case errors.Is(err, fs.ErrNotExist):
		a, err = createAuthorityFile(keyFile)
	}
	if err == nil {
		err = os.WriteFile(caFile, a.pem(), 0o644)
	}
	if err != nil {
		return fmt.Errorf("bench: the receivers' certificate authority: %w", err)
	}
	return nil
}

func createAuthorityFile(path string) (*authority, error) {
	a, err := newAuthority([]Chain{ChainP384, ChainP256, ChainRSA})
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(a)
	if err != nil {
		return nil, err
	}
	return a, os.WriteFile(path, text, 0o600)
}

func readAuthority(path string) (*authority, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	a := new(authority)
	var root *x509.Certificate
	if err = json.Unmarshal(text, a); err == nil {
		root, err = x509.ParseCertificate(a.Root)
	}
	if err == nil && time.Until(root.NotAfter) < 24*time.Hour {
		err = fmt.Errorf("it expires on %s", root.NotAfter.Format(time.DateOnly))
	}
	if err != nil {
		return nil, fmt.Errorf("%s is unusable: %w: delete it, and have the server trust the new certificate", path, err)
	}
	return a, nil
}
