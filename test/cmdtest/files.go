package cmdtest

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// WriteFile writes a file that only its owner can read, or fails the test.
func WriteFile(t testing.TB, name string, text []byte) {
	t.Helper()
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TempFile writes text to a new file and returns its name.
func TempFile(t testing.TB, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	WriteFile(t, name, []byte(text))
	return name
}

// SocketDir returns a directory with a short name: the path of a socket has 107 bytes at most.
func SocketDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "hp")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// UTF16 encodes text as PowerShell's output redirection does.
func UTF16(text string) string {
	b := []byte{0xff, 0xfe}
	for _, c := range utf16.Encode([]rune(text)) {
		b = binary.LittleEndian.AppendUint16(b, c)
	}
	return string(b)
}

// PEMForms returns a PEM text as editors and shells save it.
func PEMForms(text string) map[string]string {
	return map[string]string{
		"as written":          text,
		"a mark at the start": "\ufeff" + text,
		"UTF-16":              UTF16(text),
		"CRLF":                strings.ReplaceAll(text, "\n", "\r\n"),
		"CR":                  strings.ReplaceAll(text, "\n", "\r"),
		"empty lines":         "\n" + strings.ReplaceAll(text, "\n", "\n\n"),
	}
}
