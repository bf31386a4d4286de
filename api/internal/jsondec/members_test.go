package jsondec

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

func FuzzMembersAgreesWithLibrary(f *testing.F) {
	for _, seed := range []string{
		``, `{}`, ` { "a\n" : [ 1.0 ] , "b":null,"b":"" } `, `{"a":1,}`, `{"a"`, `{"a":`, `{"a":01}`, `{}{}`, `{1:1}`,
		`{"\ud800":1}`, `{"\ud83d\ude00":"\ud800"}`,
		`{"a":` + strings.Repeat("[", 99) + strings.Repeat("]", 99) + `}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		got := map[string]json.RawMessage{}
		err := Members(b, func(name, value []byte) { got[string(name)] = value })
		v := jsontext.Value(b)
		if valid := v.Kind() == '{' && json.Valid(b) && utf8.Valid(b); valid != (err == nil) {
			t.Fatalf("error %v, want valid = %t", err, valid)
		}
		var want map[string]json.RawMessage
		if err == nil && (json.Unmarshal(b, &want) != nil || !reflect.DeepEqual(got, want)) {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
