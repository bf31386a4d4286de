package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// readBatch returns the sends of a file as "place text", and the error that ended it.
func readBatch(r io.Reader) (sends []string, err error) {
	b := newBatchReader(r)
	for {
		request, err := b.next()
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return sends, err
		}
		for _, s := range request {
			text := strings.TrimSuffix(string(s.text), "\n")
			if s.refusal != nil {
				text = s.refusal.Message + ": " + s.refusal.Detail
			}
			sends = append(sends, s.place.String()+" "+text)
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
	f("UTF-16", utf16Text(lines), "line 1 "+a, "line 2 "+b)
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
	f("an array in UTF-16", utf16Text("[\r\n"+a+"]"), "item 1 (line 2) "+a)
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
		"line 1 malformed JSON: invalid character '\"' after object value (expecting ',' or '}') in line 3; nothing from line 1 to 4 was sent",
		"line 5 {\n  \"a\": 1\n}")
	f("  {\"a\":\n"+good, "line 1 {\"a\":", "line 2 "+good)
	f("{\n\"a\":"+strings.Repeat("[", 10_001)+"\n}\n"+good,
		"line 1 malformed JSON: arrays and objects are nested deeper than the limit of 10000 levels in line 2; nothing from line 1 to 3 was sent", "line 4 "+good)
	f(good+"\n{\n  \"target\": \"x\",\n", "line 1 "+good, "line 2 malformed JSON: it ends too early; nothing from line 2 to 3 was sent")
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
		if len(file) < 2 || file[0] != '{' || file[1] == 0 { // a malformed array stops the reader, and a zero byte means UTF-16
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
	f(strings.NewReader("[{},\n{}\n{}]"), 2, "line 3: malformed JSON after item 2 of the array: invalid character '{' after array element (expecting ',' or ']')")
	f(strings.NewReader("[{},\n{},\n"), 2, "line 3: malformed JSON: the array is not closed after item 2")
	broken := iotest.ErrReader(errors.New("input/output error"))
	f(io.MultiReader(strings.NewReader("[{},\n{}"), broken), 2, "line 2: input/output error")
	f(io.MultiReader(strings.NewReader("{}\n{\n"), broken), 1, "line 3: input/output error")
}

// Warnings are shown with the line number of their send. Multi-line sends keep their bytes.
func TestSendBatchShowsWarnings(t *testing.T) {
	t.Parallel()
	var bodies []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		bodies = append(bodies, r.Header.Get("Content-Type")+" "+string(text))
		var sends []map[string]any
		if json.Unmarshal(text, &sends) != nil {
			for line := range strings.Lines(string(text)) {
				sends = append(sends, nil)
				json.Unmarshal([]byte(line), &sends[len(sends)-1])
			}
		}
		results := make([]string, len(sends))
		for i, s := range sends {
			results[i] = `{"queue_id":"hr_1","status":"queued"}`
			if s["bdy"] != nil {
				results[i] = `{"queue_id":"hr_1","status":"queued","warnings":["unknown field \"bdy\" ignored"]}`
			}
		}
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
	}))
	defer server.Close()
	f := func(text, sent, printed string) {
		t.Helper()
		bodies = nil
		var out, errs strings.Builder
		status := run(&shell{ctx: t.Context(), in: strings.NewReader(text), out: &out, err: &errs},
			[]string{"send", "--batch", "-", "--url", server.URL, "--api-key", "k"})
		if status != exitOK || errs.String() != printed || !slices.Equal(bodies, []string{sent}) {
			t.Errorf("status %d, sent %q, stderr\n%s", status, bodies, errs.String())
		}
	}
	const typo = `{"bdy":1}`
	f("{}\n"+typo+"\n", "application/x-ndjson {}\n"+typo+"\n",
		"line 2: warning: unknown field \"bdy\" ignored\naccepted 2, duplicates 0, refused 0\n")
	f("[\n{\n\"bdy\": 1\n},"+strings.Repeat(typo+",\n", 4)+"{}]", "application/json [{\n\"bdy\": 1\n}\n"+strings.Repeat(","+typo+"\n", 4)+",{}\n]",
		"item 1 (line 2): warning: unknown field \"bdy\" ignored\nitem 2 (line 4): warning: unknown field \"bdy\" ignored\n"+
			"item 3 (line 5): warning: unknown field \"bdy\" ignored\n2 more from item 4 (line 6) to 5: warning: unknown field \"bdy\" ignored\n"+
			"accepted 6, duplicates 0, refused 0\n")
}
