// Package cafile reads a file of certificate authorities that a flag or a variable names.
package cafile

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/textfile"
)

// maxCABytes bounds a file of certificate authorities.
const maxCABytes = 16 << 20

// Read returns the system's CAs plus those in a PEM file. If file is empty it returns nil, which
// selects the system's CAs. The warning is empty unless the file also has damaged certificates.
func Read(flag, file string) (pool *x509.CertPool, warning string, err error) {
	if file == "" {
		return nil, "", nil
	}
	text, err := textfile.ReadPEM(file, maxCABytes)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", flag, err)
	}
	pool, err = x509.SystemCertPool()
	if err != nil {
		return nil, "", fmt.Errorf("%s: read the system's certificates: %w", flag, err)
	}
	if !pool.AppendCertsFromPEM(text) {
		return nil, "", fmt.Errorf("%s: %s contains no certificate in PEM format", flag, file)
	}
	if n := countDamaged(text); n > 0 {
		warning = fmt.Sprintf("%s skips %s in %s: export the CAs again, or remove the damaged text", flag, phrase.Plural(n, "damaged certificate", "damaged certificates"), file)
	}
	return pool, warning, nil
}

// countDamaged returns how many certificates of a PEM text AppendCertsFromPEM skips. One may lack its
// first or last line.
func countDamaged(text []byte) int {
	lines := "\n" + string(text)
	damaged := max(strings.Count(lines, "\n-----BEGIN CERTIFICATE-"), strings.Count(lines, "\n-----END CERTIFICATE-"))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			damaged--
		}
	}
	return damaged
}
