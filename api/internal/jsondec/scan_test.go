package jsondec

import (
	"encoding/json/jsontext"
	"strings"
	"testing"
)

const everyJSON = `{"a" : [1,-0.5e+3, 20E1,true,false,null,{ },[]],"é\n\u00aF\ud83d":"more than sixteen bytes, ä¢Ü€ too"}`

// eachEdit calls fn with every prefix of text, and with each byte removed or replaced.
func eachEdit(text string, replacements []byte, fn func(string)) {
	for i := range len(text) {
		fn(text[:i+1])
		fn(text[:i] + text[i+1:])
		for _, c := range replacements {
			fn(text[:i] + string([]byte{c}) + text[i+1:])
		}
	}
}

func checkScan(t *testing.T, text string) {
	b := []byte(text)
	got := skipSpace(b, scanValue(b, skipSpace(b, 0), 0)) == len(b)
	want := jsontext.Value(b).IsValid(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if got != want {
		t.Fatalf("%q: scanned %t, valid %t", text, got, want)
	}
}

func TestScanValueAgreesWithJSONText(t *testing.T) {
	var all [256]byte
	for i := range all {
		all[i] = byte(i)
	}
	eachEdit(everyJSON, all[:], func(text string) { checkScan(t, text) })
	for _, depth := range []int{maxScanDepth, maxScanDepth + 1} {
		checkScan(t, strings.Repeat("[", depth)+strings.Repeat("]", depth))
	}
}

func FuzzScanValue(f *testing.F) {
	f.Add(everyJSON)
	f.Fuzz(checkScan)
}

func BenchmarkScanValue(b *testing.B) {
	const object = `{"id":48213,"email":"someone@example.com","paid":true,"tags":["new","eu"],"total":19.5},`
	for name, text := range map[string][]byte{
		"text":    []byte(`"` + strings.Repeat("x", 8<<10) + `"`),
		"objects": []byte("[" + strings.Repeat(object, 8<<10/len(object)) + "0]"),
	} {
		b.Run(name+"/scan", func(b *testing.B) {
			for b.Loop() {
				scanValue(text, 0, 0)
			}
		})
		b.Run(name+"/jsontext", func(b *testing.B) {
			for b.Loop() {
				jsontext.Value(text).IsValid(jsontext.AllowDuplicateNames(true))
			}
		})
	}
}
