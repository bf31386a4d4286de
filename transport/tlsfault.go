package transport

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"
	"unicode"
)

// handshakeFault maps a TLS handshake error to a fault. For certificate errors, the detail names
// the certificate, the host and any relevant date.
func (t *serverTrust) handshakeFault(err error, host string) *fault {
	var (
		own       *fault
		record    tls.RecordHeaderError
		name      x509.HostnameError
		authority x509.UnknownAuthorityError
		invalid   x509.CertificateInvalidError
		verify    *tls.CertificateVerificationError
	)
	switch {
	case errors.As(err, &own):
		return own
	case timedOut(err):
		return faultTimeoutTLS
	case errors.As(err, &record):
		return faultTLSNot
	case errors.As(err, &name) && len(name.Certificate.DNSNames) == 0 && strings.EqualFold(name.Certificate.Subject.CommonName, host):
		return certificateFault("the certificate has %s only as its common name: it needs a subject alternative name", host)
	case errors.As(err, &name):
		return certificateFault("the certificate is for %s, not for %s", certificateNames(name.Certificate), host)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && errors.As(err, &verify):
		which := "the certificate"
		if !invalid.Cert.Equal(verify.UnverifiedCertificates[0]) {
			which = "the intermediate certificate " + authorityName(invalid.Cert.Subject)
		}
		return certificateFault("%s for %s %s", which, host, validity(invalid.Cert, t.identity.now()))
	case errors.As(err, &authority) && errors.As(err, &verify):
		return authorityFault(verify.UnverifiedCertificates, host)
	case errors.As(err, &invalid), errors.As(err, &verify):
		return faultTLSCertificate
	case t.requiresCertificate(err), t.certificateRequested && closedByPeer(err):
		return t.certificateRefusal(err)
	case t.leaf == nil && isAlert(err, alertHandshakeFailure, alertInsufficientSecurity):
		return faultTLSNoSuite
	case remoteAlert(err) != nil:
		// The text comes from crypto/tls, not from the peer.
		return certificateFault("%s: %s", faultTLSAlert.detail, strings.TrimPrefix(remoteAlert(err).Error(), "tls: "))
	case closedByPeer(err):
		return faultTLSClosed
	case strings.HasPrefix(err.Error(), "tls: failed to parse certificate"), strings.Contains(err.Error(), "unsupported type of public key"):
		return faultTLSUnreadable
	}
	return faultTLS
}

// Alerts of RFC 8446, section 6.
const (
	alertHandshakeFailure       tls.AlertError = 40
	alertBadCertificate         tls.AlertError = 42
	alertUnsupportedCertificate tls.AlertError = 43
	alertCertificateRevoked     tls.AlertError = 44
	alertCertificateExpired     tls.AlertError = 45
	alertCertificateUnknown     tls.AlertError = 46
	alertUnknownCA              tls.AlertError = 48
	alertInsufficientSecurity   tls.AlertError = 71
	alertCertificateRequired    tls.AlertError = 116
	alertNoApplicationProtocol  tls.AlertError = 120
)

// remoteAlert returns the alert with which the peer has ended a connection; nil if err is none.
func remoteAlert(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return op.Err
	}
	return nil
}

// isAlert reports whether err is one of the given alerts of the peer. Its type is not exported.
func isAlert(err error, alerts ...tls.AlertError) bool {
	got := remoteAlert(err)
	return got != nil && slices.ContainsFunc(alerts, func(a tls.AlertError) bool { return a.Error() == got.Error() })
}

func closedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || reset(err)
}

// requiresCertificate reports whether err is the server's refusal of the client's certificate, or of
// a client without one. With TLS 1.3 it comes after the handshake.
func (t *serverTrust) requiresCertificate(err error) bool {
	return t != nil && t.certificateRequested && isAlert(err, alertHandshakeFailure, alertBadCertificate, alertCertificateRequired,
		alertUnsupportedCertificate, alertCertificateRevoked, alertCertificateExpired, alertCertificateUnknown, alertUnknownCA)
}

func certificateFault(format string, args ...any) *fault {
	return &fault{CodeTLSFailure, fmt.Sprintf(format, args...)}
}

// validity describes when cert expired or will become valid.
func validity(cert *x509.Certificate, now time.Time) string {
	const minutes = "2006-01-02 15:04 UTC"
	if now.Before(cert.NotBefore) {
		return "is not valid before " + cert.NotBefore.UTC().Format(minutes)
	}
	return "expired on " + cert.NotAfter.UTC().Format(minutes)
}

// authorityFault returns why the certificates that a server sent for host do not lead to
// a trusted authority.
func authorityFault(sent []*x509.Certificate, host string) *fault {
	leaf := sent[0]
	if bytes.Equal(leaf.RawIssuer, leaf.RawSubject) {
		return certificateFault("the certificate for %s is self-signed", host)
	}
	last := leaf
	for _, c := range sent[1:] {
		if bytes.Equal(last.RawIssuer, c.RawSubject) {
			last = c
		}
	}
	if last == leaf {
		return certificateFault("the certificate for %s is signed by %s, which is not a trusted authority, or it came without its intermediate certificate",
			host, authorityName(leaf.Issuer))
	}
	return certificateFault("the certificate for %s is signed by %s, which is not a trusted authority", host, authorityName(last.Issuer))
}

// certificateNames lists a certificate's first few host names and addresses. Malformed names are
// counted but not shown.
func certificateNames(cert *x509.Certificate) string {
	const listed = 3
	var names []string
	total := len(cert.DNSNames) + len(cert.IPAddresses)
	for _, name := range cert.DNSNames {
		if len(names) < listed && len(name) <= 100 && strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789.-_*") == "" {
			names = append(names, name)
		}
	}
	for _, ip := range cert.IPAddresses {
		if len(names) < listed {
			names = append(names, ip.String())
		}
	}
	more := total - len(names)
	switch {
	case total == 0:
		return "no host name"
	case more > 0 && len(names) > 0:
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	case more > 0:
		return "other names"
	}
	return strings.Join(names, ", ")
}

// authorityName returns the quoted name of a CA. The name is untrusted, so unusual characters are
// dropped.
func authorityName(name pkix.Name) string {
	text := name.CommonName
	if len(name.Organization) > 0 && !strings.Contains(text, name.Organization[0]) {
		text += " of " + name.Organization[0]
	}
	clean := strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune(" .,-_&'()", r) {
			return r
		}
		return -1
	}, text)
	if runes := []rune(clean); len(runes) > 80 {
		clean = string(runes[:80])
	}
	return `"` + strings.TrimSpace(clean) + `"`
}
