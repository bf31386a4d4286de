package expected

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"time"
)

var (
	timeType      = reflect.TypeFor[time.Time]()
	jsonMarshaler = reflect.TypeFor[json.Marshaler]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
)

// AddJSON adds the fields that encoding/json writes for a value of the type, with their
// types in the words of JSON Schema.
//
//	harepost version .revision: string
//
// The fields of types that implement json.Marshaler are unknown and omitted.
func (items Items) AddJSON(name string, t reflect.Type) { items.addJSON(name+" ", t, nil) }

// addJSON adds t. within lists the enclosing types.
func (items Items) addJSON(name string, t reflect.Type, within []reflect.Type) {
	at := strings.TrimSpace(name)
	items.Add(at)
	switch {
	case t == timeType:
		items.Add(at, "string")
		return
	case t.Implements(jsonMarshaler):
		return
	case t.Implements(textMarshaler):
		items.Add(at, "string")
		return
	}
	switch t.Kind() {
	case reflect.Pointer:
		items.Add(at, "may be null")
		items.addJSON(name, t.Elem(), within)
	case reflect.Struct:
		items.Add(at, "object")
		if slices.Contains(within, t) {
			return // recursive type
		}
		within = append(slices.Clone(within), t)
		for field := range t.Fields() {
			items.addField(name, field, within)
		}
	case reflect.Map:
		items.Add(at, "object")
		items.addJSON(name+"{}", t.Elem(), within)
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			items.Add(at, "string") // in base64
			return
		}
		items.Add(at, "array")
		items.addJSON(name+"[]", t.Elem(), within)
	case reflect.String:
		items.Add(at, "string")
	case reflect.Bool:
		items.Add(at, "boolean")
	case reflect.Float32, reflect.Float64:
		items.Add(at, "number")
	default:
		if t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64 {
			items.Add(at, "integer")
		}
	}
}

func (items Items) addField(name string, field reflect.StructField, within []reflect.Type) {
	key, options, _ := strings.Cut(field.Tag.Get("json"), ",")
	switch {
	case key == "-" || !field.IsExported() && !field.Anonymous:
		return
	case key == "" && field.Anonymous:
		items.addJSON(name, field.Type, within)
		return
	case key == "":
		key = field.Name
	}
	name += "." + key
	if strings.Contains(options, "omit") {
		items.Add(strings.TrimSpace(name), "may be absent")
	}
	if slices.Contains(strings.Split(options, ","), "string") {
		field.Type = reflect.TypeFor[string]()
	}
	items.addJSON(name, field.Type, within)
}
