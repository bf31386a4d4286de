package flagvalue

import (
	"crypto/x509"
	"fmt"

	"github.com/harepost/harepost/internal/textfile"
)

// maxCABytes bounds a file of certificate authorities.
const maxCABytes = 16 << 20

// ReadCAs returns the system's CAs plus those in a PEM file. If file is empty it returns nil, which
// selects the system's CAs.
func ReadCAs(flag, file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	pem, err := textfile.ReadPEM(file, maxCABytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		return nil, fmt.Errorf("%s: read the system's certificates: %w", flag, err)
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s: %s contains no certificate in PEM format", flag, file)
	}
	return pool, nil
}
