package batchfile

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/harepost/harepost/test/cmdtest"
)

// readBatch returns the sends of a file as "place text", and the error that ended it.
func readBatch(r io.Reader) (sends []string, err error) {
	b := NewReader(r)
	for {
		request, err := b.Next()
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return sends, err
		}
		for _, s := range request {
			text := strings.TrimSuffix(string(s.Text), "\n")
			if s.Refusal != nil {
				text = s.Refusal.Message + ": " + s.Refusal.Detail
			}
			sends = append(sends, s.Position.String()+" "+text)
		}
	}
}

// The reader accepts every common layout and encoding. The bytes inside an object are preserved,
// except for line endings.
func TestBatchReaderReadsEveryForm(t *testing.T) {
	t.Parallel()
	const a, b = `{"target":"https://a.example/","body":"é \ud83d"}`, `{"target":"https://b.example/"}`
	pretty := "{\n  \"target\": \"https://a.example/\",\n  \"body\": {\n    \"a\": [\n{}\n]\n  }\n}"
	f := func(form, text string, want ...string) {
		t.Helper()
		for name, r := range map[string]io.Reader{"": strings.NewReader(text), " byte by byte": iotest.OneByteReader(strings.NewReader(text))} {
			if got, err := readBatch(r); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s%s: %v\ngot  %q\nwant %q", form, name, err, got, want)
			}
		}
	}
	lines := a + "\n" + b + "\n"
	f("lines", lines, "line 1 "+a, "line 2 "+b)
	f("a mark", "\ufeff"+lines, "line 1 "+a, "line 2 "+b)
	f("joined files", "\ufeff"+lines+"\ufeff"+lines, "line 1 "+a, "line 2 "+b, "line 3 "+a, "line 4 "+b)
	f("UTF-16", cmdtest.UTF16(lines), "line 1 "+a, "line 2 "+b)
	f("CRLF", strings.ReplaceAll(lines, "\n", "\r\n"), "line 1 "+a, "line 2 "+b)
	f("CR", strings.ReplaceAll(lines, "\n", "\r"), "line 1 "+a, "line 2 "+b)
	f("CR and CRLF", a+"\r\r\n"+b, "line 1 "+a, "line 3 "+b)
	f("blanks", "\n \t"+a+" \n\n\t\n"+b, "line 2 "+a, "line 5 "+b)
	f("objects over lines", pretty+"\n"+b+"\n"+pretty+"\n", "line 1 "+pretty, "line 9 "+b, "line 10 "+pretty)
	f("objects over lines, without a line between", pretty+" "+b, "line 1 "+pretty, "line 8 "+b)
	f("objects over lines with CRLF", strings.ReplaceAll(pretty+"\n"+b+"\n", "\n", "\r\n"), "line 1 "+pretty, "line 9 "+b)

	f("an array in a line", "["+a+", "+b+"]\n", "item 1 (line 1) "+a, "item 2 (line 1) "+b)
	f("an array over lines", "\n[\n "+pretty+",\n "+b+"\n]\n", "item 1 (line 3) "+pretty, "item 2 (line 11) "+b)
	f("an array with a mark", "\ufeff["+a+"]", "item 1 (line 1) "+a)
	f("an array in UTF-16", cmdtest.UTF16("[\r\n"+a+"]"), "item 1 (line 2) "+a)
	f("two arrays", "["+a+"]\n["+b+"]", "item 1 (line 1) "+a, "item 1 (line 2) "+b)
	f("an array before lines", "["+a+"]\n"+b+"\n[7]\n", "item 1 (line 1) "+a, "line 2 "+b, "line 3 [7]")
	f("an empty array", " [ ] ")
	f("nothing", " \n")
}

// A malformed object does not affect the sends around it.
func TestBatchReaderContinuesAfterMalformedObject(t *testing.T) {
	t.Parallel()
	const good = `{"target":"https://a.example/"}`
	f := func(text string, want ...string) {
		t.Helper()
		if got, err := readBatch(strings.NewReader(text)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: %v\ngot  %q\nwant %q", text, err, got, want)
		}
	}
	f("nonsense\n"+good+"x\n"+good, "line 1 nonsense", "line 2 "+good+"x", "line 3 "+good)
	for _, cut := range []string{`{"target":"https://a.exa`, `{"target":`, `{`, `{"target":"x",`} {
		f(cut+"\n"+good+"\n"+good, "line 1 "+cut, "line 2 "+good, "line 3 "+good)
	}
	f("{\n  \"target\": \"x\"\n  \"body\": 1\n}\n{\n  \"a\": 1\n}\n",
		"line 1 malformed JSON: line 3, column 3: invalid character '\"' after object value (expecting ',' or '}'); nothing from line 1 to 4 was sent",
		"line 5 {\n  \"a\": 1\n}")
	f("  {\"a\":\n"+good, "line 1 {\"a\":", "line 2 "+good)
	f("{\n\"a\":"+strings.Repeat("[", 10_001)+"\n}\n"+good,
		"line 1 malformed JSON: line 2, column 10004: exceeded max depth; nothing from line 1 to 3 was sent", "line 4 "+good)
	f(good+"\n{\n  \"target\": \"x\",\n", "line 1 "+good, "line 2 malformed JSON: line 3, column 17: it ends too early: check for a missing quote or bracket; nothing from line 2 to 3 was sent")
}

// FuzzBatchReader checks that the reader never panics, that its result does not depend on the size
// of reads, and that it finds a send after malformed objects.
func FuzzBatchReader(f *testing.F) {
	for _, seed := range []string{
		"{}\n{}\n", "[{},\n{}]", "{\n\"a\":1\n}\n{}", "\ufeff{}\r\n", "{\"a\":\n", "[[1],2] 3", "\r\r[\r{}\r]\r{}", "{}{}\n", "x\n\n{\n{\n", "\xff\xfe{\x00}\x00",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		whole, err := readBatch(bytes.NewReader(file))
		pieces, again := readBatch(iotest.OneByteReader(bytes.NewReader(file)))
		if !slices.Equal(whole, pieces) || (err == nil) != (again == nil) {
			t.Fatalf("read %q, %v\nbyte by byte %q, %v", whole, err, pieces, again)
		}
		if len(file) < 2 || file[0] != '{' || file[1] == 0 { // a malformed array stops the reader, and so does UTF-16 without a mark
			return
		}
		const last = `{"target":"https://a.example/"}`
		if whole, err := readBatch(bytes.NewReader(append(bytes.Clone(file), "\n"+last...))); err == nil && !strings.HasSuffix(strings.Join(whole, "\n"), last) {
			t.Fatalf("the last send is not read: %q", whole)
		}
	})
}

func TestBatchReaderNamesLineOfError(t *testing.T) {
	t.Parallel()
	f := func(r io.Reader, sends int, want string) {
		t.Helper()
		if got, err := readBatch(r); err == nil || err.Error() != want || len(got) != sends {
			t.Errorf("%d sends, %v; want %d and %s", len(got), err, sends, want)
		}
	}
	f(strings.NewReader("[{},\n{}\n{}]"), 2, "line 3, column 1: malformed JSON after item 2 of the array: invalid character '{' after array element (expecting ',' or ']')")
	f(strings.NewReader(`[{"é":1},{"a":1,}]`), 1, "line 1, column 17: malformed JSON after item 1 of the array: invalid character '}' at start of string (expecting '\"')")
	f(strings.NewReader("[{},\n{},\n"), 2, "line 3: malformed JSON: the array is not closed after item 2")
	broken := iotest.ErrReader(errors.New("input/output error"))
	f(io.MultiReader(strings.NewReader("[{},\n{}"), broken), 2, "line 2: input/output error")
	f(io.MultiReader(strings.NewReader("{}\n{\n"), broken), 1, "line 3: input/output error")
}
