package jsondec

import (
	"fmt"
	"strings"
	"testing"
)

// readMembers reads the members of an object as the send decoder does, and writes them to out. It
// enters "inner" and "list", and reads other values whole.
func readMembers(d *Decoder, out *strings.Builder) error {
	for {
		name, more, err := d.NextMember()
		if err != nil || !more {
			return err
		}
		fmt.Fprintf(out, "%q=", name)
		var given bool
		switch {
		case string(name) == "inner" && d.depth == 1:
			if given, err = d.OpenObject("inner"); given {
				err = readMembers(d, out)
			}
		case string(name) == "list":
			if given, err = d.OpenArray("list", "an array"); given {
				err = readElements(d, out)
			}
		default:
			err = readValue(d, out)
		}
		if err != nil {
			return err
		}
		out.WriteString("; ")
	}
}

func readElements(d *Decoder, out *strings.Builder) error {
	for {
		if more, err := d.NextElement(); err != nil || !more {
			return err
		}
		if err := readValue(d, out); err != nil {
			return err
		}
	}
}

func readValue(d *Decoder, out *strings.Builder) error {
	v, err := d.Value()
	fmt.Fprintf(out, "%q ", v)
	return err
}

// decode returns the members of d's text, or its error.
func decode(d *Decoder) string {
	for {
		var out strings.Builder
		err := d.OpenBody()
		if err == nil {
			err = readMembers(d, &out)
		}
		if err == nil {
			err = d.CloseBody("object")
		}
		if err == nil {
			return out.String()
		}
		if !d.Retry(err) {
			return "error: " + err.Error()
		}
	}
}

// checkReadersAgree compares the results with and without the fast path.
func checkReadersAgree(t *testing.T, text string) {
	var quick, full Decoder
	quick.Reset([]byte(text))
	full.Reset([]byte(text))
	full.Rewind(false)
	got, want := decode(&quick), decode(&full)
	// Text with several faults may be refused for any of them.
	halfPairAndMore := strings.Contains(want, "surrogate pair") && strings.HasPrefix(got, "error: ")
	if got != want && !halfPairAndMore {
		t.Fatalf("%q:\n got %s\nwant %s", text, got, want)
	}
}

var validObjects = []string{
	`{}`,
	` { "body" : {"a":["x",1]} , "list" : [ "x" , [2] ] ,"bod,":2 } `,
	`{"inner":{"list":[],"n":-1.5e3,"inner":{}},"list":null,"last":true}`,
	`{"other":"\ud83d","n\u0061me":"\u00e9\n","inner":{}}`,
}

func TestQuickReaderGivesTheSameMembersOrError(t *testing.T) {
	for _, text := range validObjects {
		var d Decoder
		d.Reset([]byte(text))
		if result := decode(&d); d.tokens != &d.quick || strings.HasPrefix(result, "error") {
			t.Errorf("%s left the fast path: %s", text, result)
		}
		eachEdit(text, []byte("\"\\,:{}[].0 y\x00\xff"), func(text string) { checkReadersAgree(t, text) })
	}
}

func TestDecoderReadsNestingBeyondTheQuickReader(t *testing.T) {
	deep := strings.Repeat("[", 2*maxScanDepth) + strings.Repeat("]", 2*maxScanDepth)
	var d Decoder
	d.Reset([]byte(`{"body":` + deep + `}`))
	if got, want := decode(&d), fmt.Sprintf(`"body"=%q ; `, deep); got != want {
		t.Errorf("got %s", got)
	}
	if d.Release(); d.full.src != nil || d.quick.src != nil {
		t.Error("a released decoder keeps the request")
	}
}

func FuzzQuickReader(f *testing.F) {
	for _, text := range validObjects {
		f.Add(text)
	}
	f.Fuzz(checkReadersAgree)
}
