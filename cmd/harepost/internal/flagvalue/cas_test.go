package flagvalue

import (
	"crypto/x509"
	"path/filepath"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestCAFileIsReadInEveryForm(t *testing.T) {
	t.Parallel()
	first, second := cmdtest.NewAuthority(t), cmdtest.NewAuthority(t)
	forms := cmdtest.PEMForms(string(first.PEM) + string(second.PEM))
	forms["DER"] = string(first.Cert.Raw) + string(second.Cert.Raw)
	file := filepath.Join(t.TempDir(), "ca.pem")
	for form, text := range forms {
		cmdtest.WriteFile(t, file, []byte(text))
		roots, err := ReadCAs("--egress-ca", file)
		if err != nil {
			t.Errorf("%s: %v", form, err)
			continue
		}
		for i, ca := range []*cmdtest.Authority{first, second} {
			if _, err := ca.Cert.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
				t.Errorf("%s: certificate %d: %v", form, i+1, err)
			}
		}
	}
}
