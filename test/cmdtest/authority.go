package cmdtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"testing"
	"time"
)

// An Authority is a certificate authority for targets on loopback.
type Authority struct {
	t    testing.TB
	Cert *x509.Certificate
	key  *ecdsa.PrivateKey
	PEM  []byte
}

// NewAuthority creates a self-signed authority that is valid for an hour.
func NewAuthority(t testing.TB) *Authority {
	t.Helper()
	a := &Authority{t: t, key: newKey(t)}
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "Test authority"},
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().Add(time.Hour),
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &a.key.PublicKey, a.key)
	if err != nil {
		t.Fatal(err)
	}
	if a.Cert, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	a.PEM = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return a
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// Sign returns a certificate for host that is valid until the given time.
func (a *Authority) Sign(host string, until time.Time) tls.Certificate {
	a.t.Helper()
	return a.sign(host, until, x509.ExtKeyUsageServerAuth)
}

// Identity returns a client's private key and its certificate as one PEM text.
func (a *Authority) Identity(name string, until time.Time) string {
	a.t.Helper()
	cert, key := a.PairFor(a.sign(name, until, x509.ExtKeyUsageClientAuth))
	return string(key) + string(cert)
}

// Demanding returns the settings of a server on 127.0.0.1 that asks its clients for certificates of a.
func (a *Authority) Demanding(how tls.ClientAuthType) *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{a.Valid("127.0.0.1")}, ClientAuth: how, ClientCAs: a.Pool()}
}

func (a *Authority) sign(host string, until time.Time, usage x509.ExtKeyUsage) tls.Certificate {
	a.t.Helper()
	key := newKey(a.t)
	serial, err := rand.Int(rand.Reader, big.NewInt(1<<62))
	if err != nil {
		a.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: host},
		DNSNames:     []string{host},
		NotBefore:    time.Now().Add(-2 * time.Hour),
		NotAfter:     until,
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{usage},
	}
	if ip := net.ParseIP(host); ip != nil {
		template.DNSNames, template.IPAddresses = nil, []net.IP{ip}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.Cert, &key.PublicKey, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// Valid returns a certificate for host that is valid for an hour.
func (a *Authority) Valid(host string) tls.Certificate {
	return a.Sign(host, time.Now().Add(time.Hour))
}

// Pair returns a certificate for 127.0.0.1 and its key in PEM, and its serial number.
func (a *Authority) Pair() (cert, key []byte, serial string) {
	a.t.Helper()
	pair := a.Valid("127.0.0.1")
	parsed, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		a.t.Fatal(err)
	}
	cert, key = a.PairFor(pair)
	return cert, key, parsed.SerialNumber.String()
}

// PairFor returns a certificate and its key in PEM.
func (a *Authority) PairFor(pair tls.Certificate) (cert, key []byte) {
	a.t.Helper()
	private, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		a.t.Fatal(err)
	}
	return pemText("CERTIFICATE", pair.Certificate[0]), pemText("PRIVATE KEY", private)
}

// Pool returns a pool that contains only this authority.
func (a *Authority) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.Cert)
	return pool
}

func pemText(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
