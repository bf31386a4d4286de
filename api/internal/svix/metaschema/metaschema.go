// Package metaschema checks that a JSON Schema is valid by the metaschema of a draft.
//
// It visits each value once and stops at the first error. A general validator, such as the one that
// the tests compare it with, keeps an error for every alternative that it has tried: hundreds of
// megabytes for a large schema. No reference is followed and no pattern is compiled.
package metaschema

import (
	"encoding/json"
	"errors"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Limits on the schemas of one event type, as in Svix's server. They bound the time for a check.
const (
	MaxBytes = 2 << 20
	MaxDepth = 128
)

// A decoded schema can take fifty times its size, so only one above largeBytes is checked at a time.
const largeBytes = 32 << 10

var checkingLarge sync.Mutex

// A draft is the number or the year of a version of JSON Schema.
type draft int

const (
	oldest draft = 4
	newest draft = 2020

	// lenient is draft 7 with what other dialects allow for its keywords, such as the boolean
	// exclusiveMinimum of OpenAPI 3.0.
	lenient draft = 8
)

// drafts maps the part of "$schema" that names a draft to that draft.
var drafts = map[string]draft{"draft-04": 4, "draft-06": 6, "draft-07": 7, "2019-09": 2019, "2020-12": 2020}

// Check returns an error, with the place and the rule, unless raw is a valid schema: by draft 7,
// as which Svix reads every schema, or by the draft that it declares. The caller must bound its depth.
func Check(raw []byte) error {
	if len(raw) > largeBytes {
		checkingLarge.Lock()
		defer checkingLarge.Unlock()
	}
	var value any // with float64: exact arithmetic on a number such as 1e999999 would be slow
	if err := json.Unmarshal(raw, &value); err != nil {
		return err
	}
	object, _ := value.(map[string]any)
	declared, _ := object["$schema"].(string)
	f := schema(lenient, value)
	for name, d := range drafts {
		if f != nil && strings.HasSuffix(strings.TrimSuffix(declared, "#"), "/"+name+"/schema") && schema(d, value) == nil {
			return nil
		}
	}
	if f == nil {
		return nil
	}
	slices.Reverse(f.path)
	return errors.New(where(f.path) + " must " + f.rule)
}

// where returns a JSON Pointer, without its start if it is long.
func where(path []string) string {
	const maxBytes = 100
	if len(path) == 0 {
		return "it"
	}
	pointer := "/" + strings.Join(path, "/")
	if len(pointer) > maxBytes {
		return "…" + strings.ToValidUTF8(pointer[len(pointer)-maxBytes:], "")
	}
	return pointer
}

// A fault is a value that breaks a rule.
type fault struct {
	path []string // from the value up
	rule string   // continues "must"
}

func faultUnless(valid bool, rule string) *fault {
	if valid {
		return nil
	}
	return &fault{rule: rule}
}

// under adds a name to the path of f, which may be nil.
func (f *fault) under(name string) *fault {
	if f != nil {
		f.path = append(f.path, name)
	}
	return f
}

// A shape returns the first fault of a value, or nil.
type shape func(d draft, v any) *fault

func schema(d draft, v any) *fault {
	object, isObject := v.(map[string]any)
	_, isBool := v.(bool)
	if !isObject && d == 4 {
		return &fault{rule: "be a schema, which is an object"}
	} else if !isObject {
		return faultUnless(isBool, "be a schema, which is an object or a boolean")
	}
	for _, name := range sortedNames(object) {
		for _, k := range keywords[name] {
			if k.from > d || d > k.to {
				continue
			}
			if f := k.shape(d, object[name]); f != nil {
				return f.under(name)
			}
			if _, has := object[k.needs]; k.needs != "" && !has {
				return &fault{[]string{name}, "stand beside " + k.needs}
			}
		}
	}
	return nil
}

// sortedNames makes the choice among several faults repeatable.
func sortedNames(object map[string]any) []string {
	if len(object) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(object))
}

// is returns the shape of the values of one type that pass a test, which may be nil.
func is[T any](rule string, test func(T) bool) shape {
	return func(_ draft, v any) *fault {
		typed, ok := v.(T)
		return faultUnless(ok && (test == nil || test(typed)), rule)
	}
}

var (
	text     = is[string]("be a string", nil)
	boolean  = is[bool]("be true or false", nil)
	number   = is[float64]("be a number", nil)
	positive = is("be a number above 0", func(n float64) bool { return n > 0 })
	count    = is("be an integer of 0 or more", func(n float64) bool { return n >= 0 && n == math.Trunc(n) })

	uri = is("be an absolute URI", func(s string) bool {
		u, err := url.Parse(s)
		return err == nil && u.IsAbs()
	})
	uriReference = is("be a URI reference", func(s string) bool {
		_, err := url.Parse(s)
		return err == nil && !strings.Contains(s, `\`)
	})
	typeName = is("be array, boolean, integer, null, number, object or string", func(s string) bool {
		return slices.Contains([]string{"array", "boolean", "integer", "null", "number", "object", "string"}, s)
	})
)

func anything(draft, any) *fault { return nil }

// objectOf returns the shape of an object whose values have a shape.
func objectOf(each shape) shape {
	return func(d draft, v any) *fault {
		object, ok := v.(map[string]any)
		for _, name := range sortedNames(object) {
			if f := each(d, object[name]); f != nil {
				return f.under(name)
			}
		}
		return faultUnless(ok, "be an object")
	}
}

// listOf returns the shape of a list whose items have a shape.
func listOf(each shape) shape {
	return func(d draft, v any) *fault {
		list, ok := v.([]any)
		for i, item := range list {
			if f := each(d, item); f != nil {
				return f.under(strconv.Itoa(i))
			}
		}
		return faultUnless(ok, "be a list")
	}
}

// filled adds to the shape of a list that it is not empty.
func filled(list shape) shape {
	return func(d draft, v any) *fault {
		if f := list(d, v); f != nil {
			return f
		}
		return faultUnless(len(v.([]any)) > 0, "not be empty")
	}
}

// distinct adds to the shape of a list that no item is repeated.
func distinct(list shape) shape {
	return func(d draft, v any) *fault {
		if f := list(d, v); f != nil {
			return f
		}
		seen := make(map[string]bool)
		for i, item := range v.([]any) {
			canonical, _ := json.Marshal(item) // it came from JSON
			if seen[string(canonical)] {
				return &fault{[]string{strconv.Itoa(i)}, "not repeat an earlier item"}
			}
			seen[string(canonical)] = true
		}
		return nil
	}
}

// either returns the shape of values that have the first shape if they are a T, or else the second.
func either[T any](first, second shape) shape {
	return func(d draft, v any) *fault {
		if _, ok := v.(T); ok {
			return first(d, v)
		}
		return second(d, v)
	}
}
