package cmdtest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// Gunzip returns the uncompressed content of a file.
func Gunzip(t *testing.T, path string) io.Reader {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	r, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// Extract unpacks a .tar.gz file into a new directory.
func Extract(t *testing.T, archive string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for r := tar.NewReader(Gunzip(t, archive)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			err = os.Mkdir(path, h.FileInfo().Mode().Perm())
		} else {
			err = writeSparse(path, h.FileInfo(), r)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// writeSparse writes a file with holes where r has only zeros. Log segments are mostly preallocated
// space.
func writeSparse(path string, info os.FileInfo, r io.Reader) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, info.Mode().Perm())
	if err != nil {
		return err
	}
	defer f.Close()
	var zeros, block [32 << 10]byte
	for at := int64(0); at < info.Size(); at += int64(len(block)) {
		n, err := io.ReadFull(r, block[:min(int64(len(block)), info.Size()-at)])
		if err == nil && !bytes.Equal(block[:n], zeros[:n]) {
			_, err = f.WriteAt(block[:n], at)
		}
		if err != nil {
			return err
		}
	}
	return f.Truncate(info.Size())
}
