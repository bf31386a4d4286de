package cmdtest

import (
	"os"
	"path/filepath"
	"testing"
)

// A MountedSecret imitates a Kubernetes secret volume: each file is a symlink through a directory
// symlink, which an update replaces.
type MountedSecret struct {
	t         *testing.T
	dir       string
	Cert, Key string
	versions  int
}

// Put replaces both files atomically.
func (m *MountedSecret) Put(cert, key []byte) {
	m.t.Helper()
	m.versions++
	version := "..v" + string(rune('0'+m.versions))
	if err := os.Mkdir(filepath.Join(m.dir, version), 0o700); err != nil {
		m.t.Fatal(err)
	}
	WriteFile(m.t, filepath.Join(m.dir, version, "tls.crt"), cert)
	WriteFile(m.t, filepath.Join(m.dir, version, "tls.key"), key)
	link := filepath.Join(m.dir, "..data_new")
	if err := os.Symlink(version, link); err != nil {
		m.t.Fatal(err)
	}
	if err := os.Rename(link, filepath.Join(m.dir, "..data")); err != nil {
		m.t.Fatal(err)
	}
}

// NewMountedSecret creates an empty volume in a temporary directory.
func NewMountedSecret(t *testing.T) *MountedSecret {
	dir := t.TempDir()
	m := &MountedSecret{t: t, dir: dir, Cert: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key")}
	for _, name := range []string{"tls.crt", "tls.key"} {
		if err := os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return m
}
