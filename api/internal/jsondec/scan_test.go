package jsondec

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

const everyJSON = `{"a" : [1,-0.5e+3, 20E1,true,false,null,{ },[]],"é\n\u00aF\ud83d":"more than sixteen bytes"}`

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
	want := utf8.Valid(b) && jsontext.Value(b).IsValid(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	mayBeDeep := strings.Count(text, "[")+strings.Count(text, "{") > maxScanDepth
	if got != want && (got || !mayBeDeep) {
		t.Fatalf("%q: scanned %t, valid %t", text, got, want)
	}
}

func TestScanValueAgreesWithJSONText(t *testing.T) {
	var all [256]byte
	for i := range all {
		all[i] = byte(i)
	}
	eachEdit(everyJSON, all[:], func(text string) { checkScan(t, text) })
	checkScan(t, strings.Repeat("[", 10_001)+strings.Repeat("]", 10_001))
}

func FuzzScanValue(f *testing.F) {
	f.Add(everyJSON)
	f.Fuzz(checkScan)
}

// readMembers reads an object as the send decoder does, and returns its members as text.
func readMembers(d *Decoder) (members string, err error) {
	if err := d.OpenBody(); err != nil {
		return "", err
	}
	for {
		name, more, err := d.NextMember()
		if err != nil {
			return "", err
		}
		if !more {
			return members, d.CloseBody("object")
		}
		read := d.Value
		if string(name) == "body" {
			read = d.Payload
		}
		v, err := read()
		if err != nil {
			return "", err
		}
		members += fmt.Sprintf("%q=%q ", name, v)
	}
}

func TestScannedPayloadGivesTheSameMembersOrError(t *testing.T) {
	with := func(members string) string { return `{"target":"https://example.com/hook",` + members + `}` }
	var d Decoder
	decode := func(text string, noScan bool) (result string, scanned bool) {
		d.Reset([]byte(strings.Replace(text, "@", strings.Repeat("1", minScanBytes), 1)))
		d.noScan = noScan
		result, err := readMembers(&d)
		for err != nil && d.Retry(err) {
			result, err = readMembers(&d)
		}
		if err != nil {
			return err.Error(), false
		}
		return result, d.skipped > 0
	}
	for _, text := range []string{
		with(`"body" : {"a":["@",1]} ,"labels":["x"],"bod,":2`),
		with(`"body":"\ud83d\n@"`),
		with(`"other":"\ud83d","body":@,"last":"\u00e9"`),
	} {
		if result, scanned := decode(text, false); !scanned {
			t.Errorf("%s: the payload was left to jsontext: %s", text, result)
		}
		eachEdit(text, []byte("\"\\,:}]. y\xff"), func(text string) {
			got, _ := decode(text, false)
			if want, _ := decode(text, true); got != want {
				t.Fatalf("%q:\n got %s\nwant %s", text, got, want)
			}
		})
	}
	text := with(`"body":"@","last":"\ud83d"`) // needs both retries
	if got, _ := decode(text, false); strings.Contains(got, "malformed") {
		t.Errorf("%s: %s", text, got)
	}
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
