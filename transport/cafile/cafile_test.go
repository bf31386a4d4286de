package cafile

import (
	"crypto/x509"
	"path/filepath"
	"slices"
	"strings"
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
		roots, warning, err := Read("--egress-ca", file)
		if err != nil || warning != "" {
			t.Errorf("%s: %v %s", form, err, warning)
			continue
		}
		for i, ca := range []*cmdtest.Authority{first, second} {
			if _, err := ca.Cert.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
				t.Errorf("%s: certificate %d: %v", form, i+1, err)
			}
		}
	}
}

func TestDamagedCABesideAGoodOneGetsAWarning(t *testing.T) {
	t.Parallel()
	good, lines := string(cmdtest.NewAuthority(t).PEM), strings.SplitAfter(string(cmdtest.NewAuthority(t).PEM), "\n")
	without := func(i int) string { return strings.Join(slices.Delete(slices.Clone(lines), i, i+1), "") }
	for name, c := range map[string]struct {
		other string
		warns bool
	}{
		"a lost line":    {without(2), true},
		"no first line":  {without(0), true},
		"no last line":   {without(len(lines) - 2), true},
		"no base64":      {strings.Replace(strings.Join(lines, ""), "MII", "M!I", 1), true},
		"commented out":  {"# " + strings.Join(lines, "# ") + "\n", false},
		"a copy and key": {good + "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", false},
	} {
		for _, text := range []string{good + c.other, c.other + good} {
			_, warning, err := Read("--egress-ca", cmdtest.TempFile(t, text))
			if err != nil || strings.HasPrefix(warning, "--egress-ca skips 1 damaged certificate in ") != c.warns {
				t.Errorf("%s: %v, with the warning %q", name, err, warning)
			}
		}
	}
}
