package jsondec

import (
	"bytes"
	"encoding/json/jsontext"
	"io"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// walk lists the names and values that r reads. It enters the outer levels, and reads deeper
// values whole.
func walk(r *Reader, levels int, out *[]string) error {
	switch {
	case levels > 0 && r.Peek() == '{':
		return r.Members(func(name jsontext.Value) error {
			*out = append(*out, string(name))
			return walk(r, levels-1, out)
		})
	case levels > 0 && r.Peek() == '[':
		return r.Elements(func() error { return walk(r, levels-1, out) })
	}
	v, err := r.Value()
	if err == nil {
		*out = append(*out, string(v))
	}
	return err
}

// walkLibrary is like walk, with jsontext.
func walkLibrary(d *jsontext.Decoder, levels int, out *[]string) error {
	closer, nested := map[jsontext.Kind]jsontext.Kind{'{': '}', '[': ']'}[d.PeekKind()]
	if levels == 0 || !nested {
		v, err := d.ReadValue()
		if err == nil {
			*out = append(*out, string(v))
		}
		return err
	}
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != closer {
		if closer == '}' {
			if err := walkLibrary(d, 0, out); err != nil {
				return err
			}
		}
		err = walkLibrary(d, levels-1, out)
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return err
}

// checkReader compares a Reader with jsontext: the values before an error, and the error's text.
func checkReader(t *testing.T, text string) {
	var got, want []string
	r := NewReader([]byte(text))
	atEnd, err := false, walk(&r, 2, &got)
	if err == nil {
		atEnd, err = r.AtEnd()
	}
	d := jsontext.NewDecoder(bytes.NewBufferString(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(utf8.ValidString(text)))
	wantEnd, wantErr := false, walkLibrary(d, 2, &want)
	if wantErr == nil {
		if _, wantErr = d.ReadToken(); wantErr == io.EOF {
			wantEnd, wantErr = true, nil
		}
	}
	if wantErr != nil && strings.Contains(wantErr.Error(), "surrogate pair") && err != nil {
		return // beside invalid UTF-8, jsontext already stops at half a pair
	}
	if wantErr != nil && err == ErrUTF16 {
		return // this names the cause instead of the first wrong byte
	}
	if !slices.Equal(got, want) || atEnd != wantEnd || (err == nil) != (wantErr == nil) || err != nil && err.Error() != malformed(wantErr).Error() {
		t.Fatalf("%q:\n got %q, %t, %v\nwant %q, %t, %v", text, got, atEnd, err, want, wantEnd, wantErr)
	}
}

var validTexts = []string{
	`{}`, `[ ]`, everyJSON,
	` { "body" : {"a":["x",1]} , "list" : [ "x" , [2] ] ,"body":2 } `,
	`{"inner":{"list":[],"n":-1.5e3,"inner":{}},"list":null,"last":true}`,
	`[{"other":"\ud83d","n\u0061me":"\u00e9\n"},{}]`,
}

func TestReaderGivesTheValuesAndErrorsOfJSONText(t *testing.T) {
	for _, text := range validTexts {
		eachEdit(text, []byte("\"\\,:{}[].0 y\x00\xff"), func(text string) { checkReader(t, text) })
	}
	for _, depth := range []int{maxScanDepth - 1, maxScanDepth} {
		checkReader(t, `{"body":`+strings.Repeat("[", depth)+strings.Repeat("]", depth)+`}`)
	}
}

func FuzzReader(f *testing.F) {
	for _, text := range validTexts {
		f.Add(text)
	}
	f.Fuzz(checkReader)
}
