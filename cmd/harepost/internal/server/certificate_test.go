package server

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
)

// The files are read at most once a second. A pair that cannot be used changes nothing, and is
// logged once.
func TestCertificateReloadsChangedFiles(t *testing.T) {
	ca := cmdtest.NewAuthority(t)
	files := cmdtest.NewMountedSecret(t)
	cert, key, first := ca.Pair()
	files.Put(cert, key)
	var logs bytes.Buffer
	c, err := openCertificate(files.Cert, files.Key, slog.New(slog.NewTextHandler(&logs, nil)))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	c.now = func() time.Time { return now }
	check := func(why string, want string, logged int) {
		t.Helper()
		if got := c.get().Leaf.SerialNumber.String(); got != want {
			t.Errorf("%s: certificate %s, want %s", why, got, want)
		}
		if got := strings.Count(logs.String(), "stays in use"); got != logged {
			t.Errorf("%s: %d errors in the log, want %d:\n%s", why, got, logged, logs.String())
		}
	}
	check("at first", first, 0)

	newCert, newKey, second := ca.Pair()
	files.Put(newCert, newKey)
	check("within the same second", first, 0)
	now = now.Add(certificateCheckInterval)
	check("a second later", second, 0)

	files.Put(cert, newKey)
	for range 3 {
		now = now.Add(certificateCheckInterval)
		check("a key that does not match", second, 1)
	}
	files.Put([]byte("broken"), newKey)
	for range 3 {
		now = now.Add(certificateCheckInterval)
		check("no certificate", second, 2)
	}
	if err := os.Remove(files.Cert); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		now = now.Add(certificateCheckInterval)
		check("no file", second, 3)
	}
	cmdtest.WriteFile(t, files.Cert, cert)
	cmdtest.WriteFile(t, files.Key, key) // in place, through the link
	now = now.Add(certificateCheckInterval)
	check("whole again", first, 3)
	if strings.Contains(logs.String(), "PRIVATE") {
		t.Error("the key is in the log")
	}
}

func TestCertificateAndKeyAreReadInEveryForm(t *testing.T) {
	t.Parallel()
	ca := cmdtest.NewAuthority(t)
	cert, key, _ := ca.Pair()
	chains, keys := cmdtest.PEMForms(string(cert)+string(ca.PEM)), cmdtest.PEMForms(string(key))
	dir := t.TempDir()
	certFile, keyFile := filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	for form, chain := range chains {
		cmdtest.WriteFile(t, certFile, []byte(chain))
		cmdtest.WriteFile(t, keyFile, []byte(keys[form]))
		c, err := openCertificate(certFile, keyFile, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Errorf("%s: %v", form, err)
		} else if n := len(c.current.Load().Certificate); n != 2 {
			t.Errorf("%s: %d certificates in the chain, want 2", form, n)
		}
	}
}
