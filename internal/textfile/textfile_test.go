package textfile

import (
	"encoding/binary"
	"encoding/pem"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

// saved returns text in every form that editors and shells save it in.
func saved(text string) map[string]string {
	wide := func(order binary.AppendByteOrder, mark bool) string {
		var b []byte
		if mark {
			b = order.AppendUint16(b, 0xfeff)
		}
		for _, c := range utf16.Encode([]rune(text)) {
			b = order.AppendUint16(b, c)
		}
		return string(b)
	}
	return map[string]string{
		"UTF-8":                               text,
		"UTF-8 with a mark":                   "\xef\xbb\xbf" + text,
		"little-endian UTF-16":                wide(binary.LittleEndian, true),
		"big-endian UTF-16":                   wide(binary.BigEndian, true),
		"little-endian UTF-16 without a mark": wide(binary.LittleEndian, false),
		"big-endian UTF-16 without a mark":    wide(binary.BigEndian, false),
	}
}

func TestEveryEncodingGivesTheSameText(t *testing.T) {
	for _, text := range []string{"{\"a\": \"é😀\"}\r\n\r\n{}\r", "x", "", "no mark \ufeff here", strings.Repeat("é", 10_000)} {
		for form, file := range saved(text) {
			if text == "" && len(file) > 0 && form != "UTF-8 with a mark" && len(file) != 2 {
				t.Fatalf("%s: %q", form, file)
			}
			if got := UTF8([]byte(file)); string(got) != text {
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

func TestStrayZeroByteIsNoUTF16(t *testing.T) {
	for _, text := range []string{"\x00\n{}\n", "x\x00\n{}\n"} {
		read, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(text))))
		if got := UTF8([]byte(text)); string(got) != text || string(read) != text || err != nil {
			t.Errorf("%q became %q, and was read as %q, %v", text, got, read, err)
		}
	}
}

// A reader returns the data read so far, then the underlying reader's error.
func TestReaderReturnsErrors(t *testing.T) {
	broken := io.MultiReader(strings.NewReader("{}"), iotest.ErrReader(os.ErrDeadlineExceeded))
	if got, err := io.ReadAll(NewReader(broken)); string(got) != "{}" || err != os.ErrDeadlineExceeded {
		t.Errorf("read %q, %v", got, err)
	}
}

func TestReadNamesLimit(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte("12345"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := Read(name, 5); string(got) != "12345" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := Read(name, 4); err == nil || !strings.Contains(err.Error(), name+" is larger than 4 bytes") {
		t.Errorf("error %v", err)
	}
}

func TestReadPEMFindsEveryBlock(t *testing.T) {
	block := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(strings.Repeat("certificate", 20))}))
	forms := saved("# first\n" + block + "# second\n" + block)
	for name, change := range map[string]func(string) string{
		"begins with a block": func(s string) string { return s },
		"CRLF":                func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"CR":                  func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"indented":            func(s string) string { return "    " + strings.ReplaceAll(s, "\n", "\n    ") },
		"blanks at line ends": func(s string) string { return strings.ReplaceAll(s, "\n", " \t\n") },
		"empty lines":         func(s string) string { return "\n" + strings.ReplaceAll(s, "\n", "\n\n") },
		"no last line end":    func(s string) string { return strings.TrimSpace(s) },
		"lower case": func(s string) string {
			return strings.NewReplacer("BEGIN CERTIFICATE", "begin certificate", "END CERTIFICATE", "end certificate").Replace(s)
		},
	} {
		for form, file := range saved(change(block + block)) {
			forms[name+", "+form] = file
		}
	}
	for form, file := range forms {
		name := filepath.Join(t.TempDir(), "ca.pem")
		if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		rest, err := ReadPEM(name, 1<<20)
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
