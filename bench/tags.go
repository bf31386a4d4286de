package bench

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"
)

// Prepare sets the defaults of a scenario and validates it. [Measure] calls it.
//
// Each option is declared once, as a field with tags. The command line reads kong's tags, and
// Prepare reads these:
//
//	default:"64"            the value of a zero field
//	full:"60s" quick:"3s"   the same, without and with --quick
//	range:"1..10000"        inclusive bounds of a number or of each element; "1.." has no maximum
func Prepare(s Scenario) error {
	v := reflect.ValueOf(s).Elem()
	fields := reflect.VisibleFields(v.Type())
	for _, f := range fields {
		text := cmp.Or(f.Tag.Get(Sized(s.Common(), "quick", "full")), f.Tag.Get("default"))
		field := v.FieldByIndex(f.Index)
		if text != "" && (field.IsZero() || field.Kind() == reflect.Slice && field.Len() == 0) {
			field.Set(parseTag(text, f.Type))
		}
	}
	err := s.Complete()
	for _, f := range fields {
		err = cmp.Or(err, checkRange(f.Tag, v.FieldByIndex(f.Index)))
	}
	if err != nil {
		return err
	}
	return s.Common().setDefaults()
}

// parseTag parses a tag's text as a value of type t. It panics if the tag is malformed.
func parseTag(text string, t reflect.Type) reflect.Value {
	v := reflect.New(t)
	var err error
	switch p := v.Interface().(type) {
	case *string:
		*p = text
	case *time.Duration:
		*p, err = time.ParseDuration(text)
	case encoding.TextUnmarshaler:
		err = p.UnmarshalText([]byte(text))
	case *[]int, *[]float64:
		err = json.Unmarshal([]byte("["+text+"]"), p)
	default:
		err = json.Unmarshal([]byte(text), p)
	}
	if err != nil {
		panic(fmt.Sprintf("bench: tag value %q: %v", text, err))
	}
	return v.Elem()
}

// checkRange returns an error if v, or an element of it, is outside the range in tag.
func checkRange(tag reflect.StructTag, v reflect.Value) (err error) {
	low, high, ok := strings.Cut(tag.Get("range"), "..")
	if !ok {
		return nil
	}
	if v.Kind() == reflect.Slice {
		for i := range v.Len() {
			err = cmp.Or(err, checkRange(tag, v.Index(i)))
		}
		return err
	}
	number := func(v reflect.Value) float64 { return v.Convert(reflect.TypeFor[float64]()).Float() }
	if !(number(v) >= number(parseTag(low, v.Type()))) { // also rejects NaN
		return fmt.Errorf("bench: --%s is %v, want at least %s", tag.Get("name"), v, low)
	}
	if high != "" && number(v) > number(parseTag(high, v.Type())) {
		return fmt.Errorf("bench: --%s is %v, want at most %s", tag.Get("name"), v, high)
	}
	return nil
}
