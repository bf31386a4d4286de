package textfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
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
	return PEM(text), nil
}

var (
	// pemMarker matches a BEGIN or END line, with the # that may have disabled it.
	pemMarker = regexp.MustCompile(`(?i)(#[ \t]*)?-----\s*(BEGIN|END)\s+([A-Z][A-Z0-9#\s]*?)\s*-----`)

	// pemEscape matches the escapes of JSON and of variables, also after several rounds.
	pemEscape = regexp.MustCompile(`\\+(?:[nrt/]|u002[bB]|u003[dD])`)
	unescaped = map[string]string{"n": "\n", "r": "\n", "t": " ", "/": "/", "u002b": "+", "u003d": "="}

	base64Piece      = regexp.MustCompile(`[^=]+`)
	certificateBlock = regexp.MustCompile(`(?m)^-----BEGIN (?:PKCS7|PKCS #7 SIGNED DATA|CMS|(?:TRUSTED |X509 )?CERTIFICATE)-----\n[^-]*-----END .*-----\n`)
)

// PEM returns certificates and keys in the form that encoding/pem reads, which skips blocks that deviate.
//
// The text is UTF-8. Its line ends may have become spaces or escapes such as \r\n, and all of it may be
// in base64. Certificates may also be in DER or in PKCS #7 (.p7b), as Windows exports them. A block that
// cannot be converted stays, for the caller to name.
func PEM(text []byte) []byte {
	if certificates := certificatesIn(text); certificates != nil {
		return certificates
	}
	lines := pemLines(string(text))
	if !pemMarker.MatchString(lines) {
		decoded := fromBase64(lines)
		if certificates := certificatesIn(decoded); certificates != nil {
			return certificates
		}
		if inner := pemLines(string(UTF8(decoded))); pemMarker.MatchString(inner) {
			lines = inner
		}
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
	})
}

// pemLines puts each marker on a line of its own, and removes escapes, indentation and empty lines.
func pemLines(text string) string {
	text = pemEscape.ReplaceAllStringFunc(text, func(e string) string { return unescaped[strings.ToLower(strings.TrimLeft(e, `\`))] })
	text = strings.Map(func(r rune) rune {
		if r == '\n' || r == '\r' {
			return '\n'
		} else if pasted.IsInvisible(r) {
			return ' '
		}
		return r
	}, text)
	text = pemMarker.ReplaceAllStringFunc(text, func(marker string) string {
		if marker[0] == '#' {
			return marker
		}
		return "\n-----" + strings.ToUpper(strings.Join(strings.Fields(strings.Trim(marker, "-")), " ")) + "-----\n"
	})
	var lines strings.Builder
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			lines.WriteString(line + "\n")
		}
	}
	return lines.String()
}

// fromBase64 decodes one or more joined texts in either alphabet. It returns nil for anything else.
func fromBase64(text string) (decoded []byte) {
	text = strings.NewReplacer("-", "+", "_", "/", " ", "", "\n", "").Replace(pasted.Unquote(text))
	for _, piece := range base64Piece.FindAllString(text, -1) {
		var err error
		if decoded, err = base64.RawStdEncoding.AppendDecode(decoded, []byte(piece)); err != nil {
			return nil
		}
	}
	return decoded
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
