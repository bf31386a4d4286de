package credential

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"
)

// TLS is a client certificate, the authorities that a receiver's certificate must come from, or both.
type TLS struct {
	Scope
	Chain []string // DER, the client's own certificate first
	Key   string   // PKCS #8; encrypted at rest
	CAs   []string // DER; they replace the server's roots

	// ExpiresAt is when the first certificate of Chain expires, or the last of CAs if that is earlier.
	ExpiresAt time.Time
}

// TLSInput is what a user gives for a TLS.
type TLSInput struct {
	Identity string // PEM: the private key, the certificate and its intermediates, in any order
	CA       string // PEM
}

// The limits of a TLS. A larger RSA key would let one customer use much of the server's processor.
const (
	MaxPEMBytes            = 32 << 10
	minRSABits, maxRSABits = 2048, 4096
)

// ExpiryWarning is how long before its expiry a certificate is reported.
const ExpiryWarning = 30 * 24 * time.Hour

// NewTLS validates certificates at a time.
func NewTLS(in *TLSInput, origins Origins, byCustomer bool, now time.Time) (*TLS, error) {
	t := &TLS{Scope: newScope(origins, byCustomer)}
	if in.Identity == "" && in.CA == "" {
		return nil, invalid("identity", "is required unless ca is given: put the private key and the certificate into one PEM text")
	}
	if i := slices.IndexFunc(origins, func(o string) bool { return !strings.HasPrefix(o, "https:") }); i >= 0 {
		return nil, invalid("origins", "must use https for a certificate, unlike %s", origins[i])
	}
	if in.Identity != "" {
		if err := t.setIdentity(in.Identity, now); err != nil {
			return nil, err
		}
	}
	if in.CA != "" {
		if err := t.setCAs(in.CA, now); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// WithCA returns t with other authorities, or with none for "". It returns nil if nothing is left.
func (t *TLS) WithCA(text string, now time.Time) (*TLS, error) {
	changed := &TLS{Scope: newScope(t.Origins, t.ByCustomer), Chain: t.Chain, Key: t.Key}
	for _, c := range parseAll(t.Chain) {
		changed.noteExpiry(c.NotAfter)
	}
	switch {
	case text != "":
		return changed, changed.setCAs(text, now)
	case len(t.Chain) == 0:
		return nil, nil
	}
	return changed, nil
}

// CAText returns the authorities as PEM. t may be nil.
func (t *TLS) CAText() (text string) {
	if t != nil {
		for _, der := range t.CAs {
			text += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(der)}))
		}
	}
	return text
}

func (t *TLS) setIdentity(text string, now time.Time) error {
	const field = "identity"
	b, err := decodePEM(field, text)
	if err != nil {
		return err
	}
	key, err := b.onlyKey(field)
	if err != nil {
		return err
	}
	certs, own := b.certs, b.indexOf(key)
	if len(certs) == 0 {
		return invalid(field, "has a private key, but no certificate: put both into one text")
	} else if own < 0 {
		return invalid(field, "has a private key that belongs to none of its certificates")
	}
	der, _ := x509.MarshalPKCS8PrivateKey(key) // parseKey returns only supported kinds
	t.Key, t.Chain = string(der), []string{string(certs[own].Raw)}
	for i, c := range certs {
		if c.NotAfter.Before(now) {
			return invalid(field, "has the certificate of %.100q, which expired on %s: renew or remove it", c.Subject, day(c.NotAfter))
		}
		t.noteExpiry(c.NotAfter)
		if i != own {
			t.Chain = append(t.Chain, string(c.Raw))
		}
	}
	return nil
}

func (t *TLS) setCAs(text string, now time.Time) error {
	b, err := decodePEM("ca", text)
	if err != nil {
		return err
	}
	if len(b.keys) > 0 {
		return invalid("ca", "must have certificates, and no private key")
	}
	last := slices.MaxFunc(b.certs, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
	if last.Before(now) {
		return invalid("ca", "expired on %s: ask the receiver for its current CA", day(last))
	}
	for _, c := range b.certs {
		t.CAs = append(t.CAs, string(c.Raw))
	}
	t.noteExpiry(last)
	return nil
}

func (t *TLS) noteExpiry(at time.Time) {
	if t.ExpiresAt.IsZero() || at.Before(t.ExpiresAt) {
		t.ExpiresAt = at.UTC()
	}
}

func day(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// Certificate returns the client's certificate for crypto/tls, or nil.
func (t *TLS) Certificate() *tls.Certificate {
	if len(t.Chain) == 0 {
		return nil
	}
	c := &tls.Certificate{PrivateKey: parseKey([]byte(t.Key))}
	for _, der := range t.Chain {
		c.Certificate = append(c.Certificate, []byte(der))
	}
	c.Leaf, _ = x509.ParseCertificate(c.Certificate[0]) // NewTLS has parsed it
	return c
}

// Roots returns the authorities, or nil for the server's own.
func (t *TLS) Roots() *x509.CertPool {
	if len(t.CAs) == 0 {
		return nil
	}
	roots := x509.NewCertPool()
	for _, c := range parseAll(t.CAs) {
		roots.AddCert(c)
	}
	return roots
}

func parseAll(ders []string) (certs []*x509.Certificate) {
	for _, der := range ders {
		if c, err := x509.ParseCertificate([]byte(der)); err == nil {
			certs = append(certs, c)
		}
	}
	return certs
}

// A Summary describes a certificate to its owner.
type Summary struct {
	Subject, Issuer string
	Fingerprint     string // SHA-256
	ExpiresAt       time.Time
}

// Summarize describes certificates of a TLS.
func Summarize(ders []string) []Summary {
	summaries := make([]Summary, 0, len(ders))
	for _, c := range parseAll(ders) {
		sum := sha256.Sum256(c.Raw)
		summaries = append(summaries, Summary{c.Subject.String(), c.Issuer.String(), hex.EncodeToString(sum[:]), c.NotAfter.UTC()})
	}
	return summaries
}

// Warnings returns the reasons why receivers refuse the certificates at a time, or soon will.
func (t *TLS) Warnings(now time.Time) (warnings []string) {
	if left := t.ExpiresAt.Sub(now); left < 0 {
		warnings = append(warnings, fmt.Sprintf("a certificate expired on %s: replace it", day(t.ExpiresAt)))
	} else if left < ExpiryWarning {
		warnings = append(warnings, fmt.Sprintf("a certificate expires on %s: replace it before then", day(t.ExpiresAt)))
	}
	for _, c := range parseAll(t.Chain[:min(len(t.Chain), 1)]) {
		usages := c.ExtKeyUsage
		if len(usages)+len(c.UnknownExtKeyUsage) > 0 && !slices.Contains(usages, x509.ExtKeyUsageClientAuth) && !slices.Contains(usages, x509.ExtKeyUsageAny) {
			warnings = append(warnings, "the certificate lacks the usage for client authentication, so most receivers refuse it: get one from a private CA")
		}
		if now.Before(c.NotBefore) {
			warnings = append(warnings, "the certificate is not valid before "+c.NotBefore.UTC().Format(time.RFC3339))
		}
	}
	return warnings
}
