package native

import (
	"encoding/json/jsontext"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/harepost/harepost/api/internal/jsonenc"
)

// fillSome gives a value to a share of the fields, so that a new field needs no change here.
func fillSome(r *rand.Rand, v reflect.Value, share float64) {
	if v.Kind() != reflect.Struct && r.Float64() > share {
		return
	}
	switch p := v.Addr().Interface().(type) {
	case *string:
		*p = []string{"a", "<\"é\n\xff"}[r.IntN(2)]
	case *bool:
		*p = true
	case *int, *int64:
		v.SetInt(r.Int64N(1000))
	case *float64:
		*p = jsonenc.Millis(time.Duration(r.Int64N(1e9)))
	case *time.Time:
		*p = time.UnixMilli(r.Int64N(2e12)).In(time.FixedZone("", 3600))
	case *jsontext.Value:
		*p = jsontext.Value("{\n\"a\": 1}")
	case *jsonenc.Pairs:
		*p = func(yield func(name, value string) bool) { yield("a", "b") }
	default:
		fillParts(r, v, share)
	}
}

func fillParts(r *rand.Rand, v reflect.Value, share float64) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillSome(r, v.Elem(), 1)
	case reflect.Slice:
		n := r.IntN(3)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fillSome(r, v.Index(i), share)
		}
	default:
		for i := range v.NumField() {
			fillSome(r, v.Field(i), share)
		}
	}
}

func TestExportedLineIsWhatTheLibraryWrites(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 5000 {
		var v exportedJSON
		fillSome(r, reflect.ValueOf(&v).Elem(), r.Float64())
		if got, want := string(v.appendTo(nil)), string(jsonenc.Append(nil, &v)); got != want {
			t.Fatalf("got  %s\nwant %s", got, want)
		}
	}
}
