package textfile

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, c := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, c)
	}
	return string(b)
}

// saved returns text in every form that editors and shells save it in.
func saved(text string) map[string]string {
	return map[string]string{
		"UTF-8":                text,
		"UTF-8 with a mark":    "\ufeff" + text,
		"little-endian UTF-16": inUTF16(binary.LittleEndian, "\ufeff"+text),
		"big-endian UTF-16":    inUTF16(binary.BigEndian, "\ufeff"+text),
	}
}

func fileWith(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestEveryEncodingGivesTheSameText(t *testing.T) {
	for _, text := range []string{"{\"a\": \"é😀\"}\r\n\r\n{}\r", "x", "", "no mark \ufeff here", strings.Repeat("é", 10_000)} {
		for form, file := range saved(text) {
			if got, err := UTF8([]byte(file)); string(got) != text || err != nil {
				t.Errorf("%s: UTF8 returned %.40q, want %.40q", form, got, text)
			}
			for name, r := range map[string]io.Reader{"whole": strings.NewReader(file), "byte by byte": iotest.OneByteReader(strings.NewReader(file))} {
				if got, err := io.ReadAll(NewReader(r)); string(got) != text || err != nil {
					t.Errorf("%s, %s: read %.40q, %v, want %.40q", form, name, got, err, text)
				}
			}
		}
	}
}

func TestUTF16WithoutMarkIsNamed(t *testing.T) {
	for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
		name := fileWith(t, inUTF16(order, "a = 1"))
		if _, err := Read(name, 100); !errors.Is(err, ErrUnmarked) || !strings.HasPrefix(err.Error(), name) {
			t.Errorf("%v: %v", order, err)
		}
	}
	for _, text := range []string{"\x00\n{}\n", "x\x00\n{}\n", "\x9f\x00\xff\x01\x00"} { // a stray zero, or a binary secret
		if got, err := UTF8([]byte(text)); string(got) != text || err != nil {
			t.Errorf("%q became %q, %v", text, got, err)
		}
	}
}

// A reader returns the data read so far, then the underlying reader's error.
func TestReaderReturnsErrors(t *testing.T) {
	broken := io.MultiReader(strings.NewReader("{}\n"), iotest.ErrReader(os.ErrDeadlineExceeded))
	if got, err := io.ReadAll(NewReader(broken)); string(got) != "{}\n" || err != os.ErrDeadlineExceeded {
		t.Errorf("read %q, %v", got, err)
	}
}

func TestReadNamesLimit(t *testing.T) {
	name := fileWith(t, "12345")
	if got, err := Read(name, 5); string(got) != "12345" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := Read(name, 4); err == nil || !strings.Contains(err.Error(), name+" is larger than 4 bytes") {
		t.Errorf("error %v", err)
	}
}

var block = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(strings.Repeat("certificate", 20))}))

func TestReadPEMFindsEveryBlock(t *testing.T) {
	forms := saved("subject=O=A\\, B\n" + block + "# " + strings.ReplaceAll(block, "\n", "\n# ") + "\n" + block)
	for name, change := range map[string]func(string) string{
		"begins with a block": func(s string) string { return s },
		"CRLF":                func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"CR":                  func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"blanks at line ends": func(s string) string { return strings.ReplaceAll(s, "\n", " \t\n") },
		"empty lines":         func(s string) string { return "\n" + strings.ReplaceAll(s, "\n", "\n\n") },
		"after DH parameters": func(s string) string { return strings.ReplaceAll(block, "CERTIFICATE", "X9.42 DH PARAMETERS") + s },
		"no last line end":    func(s string) string { return strings.TrimSpace(s) },
	} {
		for form, file := range saved(change(block + block)) {
			forms[name+", "+form] = file
		}
	}
	for form, file := range forms {
		rest, err := ReadPEM(fileWith(t, file), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		found := 0
		for {
			var b *pem.Block
			if b, rest = pem.Decode(rest); b == nil {
				break
			}
			if b.Type == "CERTIFICATE" && string(b.Bytes) == strings.Repeat("certificate", 20) {
				found++
			}
		}
		if found != 2 {
			t.Errorf("%s: %d certificates of 2", form, found)
		}
	}
}

// encoding/pem would read the first block, and silently skip the second.
func TestChangedPEMBlockIsNamed(t *testing.T) {
	const notAlone = "marker in line 8 that is not alone on its line"
	for text, want := range map[string]string{
		block + "  " + strings.ReplaceAll(block, "\n", "\n  "): "a space at the start of line 8",
		block + "\ufeff" + block:                               "a byte order mark (U+FEFF) at the start of line 8",
		block + strings.ReplaceAll(block, "\n", " "):           notAlone,
		block + strings.ReplaceAll(block, "\n", `\n`):          notAlone,
		block + strings.ReplaceAll(block, "\n", ""):            notAlone,
		block + `"` + block + `"`:                              notAlone,
		block + strings.Replace(block, "BEGIN", "begin", 1):    notAlone,
		strings.TrimSpace(block) + block:                       "marker in line 7",
		block + strings.Replace(block, "\nY", "\n\u00a0Y", 1):  "a no-break space (U+00A0) in line 9",
		base64.StdEncoding.EncodeToString([]byte(block)):       "decode a text that is in base64",
		inUTF16(binary.LittleEndian, block):                    "UTF-16 without a byte order mark",
	} {
		name := fileWith(t, text)
		if _, err := ReadPEM(name, 1<<20); err == nil || !strings.HasPrefix(err.Error(), name+" has ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}
