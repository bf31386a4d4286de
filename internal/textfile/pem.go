package textfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/harepost/harepost/internal/pasted"
)

// ReadPEM is like [Read] for certificates or keys; see [PEM].
func ReadPEM(name string, limit int64) ([]byte, error) {
	text, err := Read(name, limit)
	if err != nil {
		return nil, err
	}
	if text, err = PEM(text); err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	return text, nil
}

var (
	anyMarker        = regexp.MustCompile(`(?i)^[^#]*-----\s*(BEGIN|END)\b`) // a # disables it
	markerLine       = regexp.MustCompile(`^-----(BEGIN|END) [A-Z0-9#. ]+-----[ \t]*$`)
	certificateBlock = regexp.MustCompile(`(?m)^-----BEGIN (?:PKCS7|PKCS #7 SIGNED DATA|CMS|(?:TRUSTED |X509 )?CERTIFICATE)-----[^-]*-----END .*\n`)

	errNoPEM = errors.New("has no PEM text, which has lines such as -----BEGIN CERTIFICATE-----: decode a text that is in base64, " +
		"convert a .p12 or .pfx file with `openssl pkcs12 -nodes -in FILE`, and a key in DER with `openssl pkey -inform der -in FILE`")
)

// PEM returns certificates and keys in the form that encoding/pem reads. An error continues the name of
// a file or field, and repeats nothing of the text.
//
// The text may be in any encoding that [UTF8] reads, with any line ends. Certificates may also be in
// DER or in PKCS #7 (.p7b), as Windows exports them. A block that cannot be converted stays, for the
// caller to name.
func PEM(text []byte) ([]byte, error) {
	if certificates := certificatesIn(text); certificates != nil {
		return certificates, nil
	}
	text, err := UTF8(text)
	if err != nil {
		return nil, err
	}
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)) + "\n"
	if err := checkLines(lines); err != nil {
		return nil, err
	}
	return certificateBlock.ReplaceAllFunc([]byte(lines), func(text []byte) []byte {
		if block, _ := pem.Decode(text); block != nil {
			var first asn1.RawValue // OpenSSL's TRUSTED CERTIFICATE continues with its uses
			asn1.Unmarshal(block.Bytes, &first)
			if certificates := certificatesIn(first.FullBytes); certificates != nil {
				return certificates
			}
		}
		return text
	}), nil
}

// checkLines refuses a block whose lines were changed. encoding/pem would skip it, and read the others.
func checkLines(text string) error {
	isStray := func(r rune) bool { return r == '\\' || r != ' ' && r != '\t' && pasted.IsInvisible(r) }
	last := "" // the last marker
	for i, line := range strings.Split(text, "\n") {
		switch stray := strings.IndexFunc(line, isStray); {
		case markerLine.MatchString(line):
			last = line
		case markerLine.MatchString(pasted.Trim(line)) && line[0] != '-':
			return fmt.Errorf("has %s at the start of line %d: remove it, because a PEM block must not be indented", pasted.Name(line), i+1)
		case anyMarker.MatchString(line):
			return fmt.Errorf(`has a BEGIN or END marker in line %d that is not alone on its line, or not in capitals: `+
				`restore the PEM text's line ends, which may have become spaces or \n`, i+1)
		case stray >= 0 && strings.HasPrefix(last, "-----BEGIN"):
			return fmt.Errorf("has %s in line %d: remove it", pasted.Name(line[stray:]), i+1)
		}
	}
	if last == "" {
		return errNoPEM
	}
	return nil
}

// certificatesIn returns the certificates of DER or of PKCS #7 as PEM, or nil.
func certificatesIn(der []byte) (text []byte) {
	var bundle struct {
		Type asn1.ObjectIdentifier
		Data struct {
			Version          int
			Digests, Content asn1.RawValue
			Certificates     asn1.RawValue `asn1:"tag:0"`
		} `asn1:"explicit,tag:0"`
	}
	_, notBundle := asn1.Unmarshal(der, &bundle)
	if notBundle == nil {
		der = bundle.Data.Certificates.Bytes
	}
	certificates, _ := x509.ParseCertificates(der)
	if notBundle == nil {
		sortChain(certificates)
	}
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

// sortChain puts each certificate before its issuer, as TLS needs them. PKCS #7 has no order.
func sortChain(certificates []*x509.Certificate) {
	bySubject, depths := map[string]*x509.Certificate{}, map[*x509.Certificate]int{}
	for _, c := range certificates {
		bySubject[string(c.RawSubject)] = c
	}
	for _, c := range certificates {
		for at := c; at != nil && !bytes.Equal(at.RawIssuer, at.RawSubject) && depths[c] < len(certificates); at = bySubject[string(at.RawIssuer)] {
			depths[c]++
		}
	}
	slices.SortStableFunc(certificates, func(a, b *x509.Certificate) int { return depths[b] - depths[a] })
}
