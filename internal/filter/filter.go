// Package filter selects events by their content, with conditions that are written as JSON.
//
// A filter has the same structure as the event, as in Hookdeck's Outpost:
// {"data":{"amount":{"$gte":100}}}. [Parse] checks and compiles a filter. An [Event] is parsed lazily
// and only once, however many filters are applied to it with [Filter.Match]. Numbers are compared as
// decimals, never as floats. [Try] matches with a limit on the work. [Mistake] finds filters that are
// valid, but probably do not mean what their author intended.
//
// A Filter is immutable. An Event belongs to one goroutine. The package has no I/O.
package filter

import (
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/harepost/harepost/internal/nearest"
)

// The limits of a filter.
const (
	MaxBytes      = 8 << 10 // without white space
	MaxDepth      = 16
	MaxConditions = 128
)

// A Filter is a compiled filter.
type Filter struct {
	text  string
	root  condition
	bytes int
	err   error // see Stored
}

// MemoryBytes estimates the memory of the compiled form. f may be nil.
func (f *Filter) MemoryBytes() int {
	if f == nil {
		return 0
	}
	return f.bytes
}

// String returns the filter as compact JSON.
func (f *Filter) String() string { return f.text }

// A condition tests one value.
type condition struct {
	op      operator
	path    string      // of the value in the event
	name    string      // of the member, for opMember
	operand *value      // for a comparison
	parts   []condition // for the other operators
}

type operator uint8

const (
	opLiteral operator = iota // a plain value
	opObject                  // only members, so an element of an array may match instead
	opMember
	opContainsAll
	opAnd
	opOr
	opNot
	opExist
	opEq
	opNeq
	opGt
	opGte
	opLt
	opLte
	opIn
	opNin
	opStartsWith
	opEndsWith
)

var operatorNames = []string{
	opAnd: "$and", opOr: "$or", opNot: "$not", opExist: "$exist", opEq: "$eq", opNeq: "$neq", opGt: "$gt", opGte: "$gte",
	opLt: "$lt", opLte: "$lte", opIn: "$in", opNin: "$nin", opStartsWith: "$startsWith", opEndsWith: "$endsWith",
}

var eventFields = []string{"id", "topic", "time", "metadata", "data"}

// Parse compiles a filter. An error continues the word "filter", and says what to change.
func Parse(text []byte) (*Filter, error) {
	compact := jsontext.Value(slices.Clone(text))
	if err := compact.Compact(jsontext.AllowDuplicateNames(false), jsontext.AllowInvalidUTF8(false)); err != nil {
		return nil, fmt.Errorf("is not valid JSON: %s", strings.TrimPrefix(err.Error(), "jsontext: "))
	}
	switch {
	case compact.Kind() != '{':
		return nil, errors.New(`must be an object, such as {"data":{"status":"paid"}}`)
	case len(compact) > MaxBytes:
		return nil, fmt.Errorf("has %d bytes; the limit is %d", len(compact), MaxBytes)
	}
	var c compiler
	parsed := &value{raw: compact}
	root := c.compile(parsed, "", 1)
	if c.err != nil {
		return nil, c.err
	}
	return &Filter{text: string(compact), root: root, bytes: parsed.memoryBytes()}, nil
}

// Stored is Parse for a filter that has been accepted before, perhaps by another release. If it does not
// parse, the result keeps the text, so that a person can read and replace it, and matches no event.
func Stored(text string) *Filter {
	f, err := Parse([]byte(text))
	if err != nil {
		return &Filter{text: text, err: err}
	}
	return f
}

// Err returns why a filter of [Stored] does not parse, or nil. f may be nil.
func Err(f *Filter) error {
	if f == nil {
		return nil
	}
	return f.err
}

// A compiler keeps its first error.
type compiler struct {
	conditions int
	err        error
}

func (c *compiler) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf(format, args...)
	}
}

// count counts a condition, and reports whether the filter is still within its limits.
func (c *compiler) count(path string, depth int) bool {
	c.conditions++
	if c.conditions > MaxConditions {
		c.fail("has more than %d conditions: list alternative values with $in", MaxConditions)
	}
	if depth > MaxDepth {
		c.fail("is nested more than %d levels deep at %s", MaxDepth, path)
	}
	return c.err == nil
}

func (c *compiler) compile(v *value, path string, depth int) condition {
	cond := condition{op: opLiteral, path: path, operand: v}
	if !c.count(path, depth) {
		return cond
	}
	switch {
	case path == "" && v.kind() != '{':
		c.fail("must have only objects in $and, $or and $not, not %.40s", v.raw)
	case v.kind() == '[':
		cond.op = opContainsAll
		for i := range v.open() {
			cond.parts = append(cond.parts, c.compile(&v.items[i], path, depth+1))
		}
	case v.kind() == '{':
		cond.op = opObject
		for i := range v.open() {
			item := &v.items[i]
			if name := string(item.name); strings.HasPrefix(name, "$") {
				cond.op, cond.parts = opAnd, append(cond.parts, c.operation(name, item, path, depth+1))
			} else {
				cond.parts = append(cond.parts, c.member(name, item, path, depth+1))
			}
		}
	default:
		v.prepare()
	}
	return cond
}

func (c *compiler) member(name string, v *value, parent string, depth int) condition {
	if parent == "" && !slices.Contains(eventFields, name) {
		whole := name
		if first, _, dotted := strings.Cut(name, "."); dotted && !slices.Contains(eventFields, first) {
			whole = "data." + name
		}
		if spelling := nested(whole); spelling != "" {
			c.fail("has the name %.60q with a dot, which is no path: write %s", name, spelling)
		}
		c.fail(`has the field %.60q, but an event has only id, topic, time, metadata and data: the payload's fields belong under "data"`, name)
	}
	if parent == "metadata" && name != "channels" && name != "tags" {
		c.fail("has the field %.60q under metadata, which has only channels and tags", name)
	}
	path := strings.TrimPrefix(parent+"."+name, ".")
	return condition{op: opMember, path: path, name: name, parts: []condition{c.compile(v, path, depth)}}
}

func (c *compiler) operation(name string, v *value, path string, depth int) condition {
	index := slices.Index(operatorNames, name)
	cond := condition{op: operator(max(index, 0)), path: path, operand: v}
	requires := func(ok bool, what string) {
		if !ok {
			c.fail("needs %s for %s%s, not %.40s", what, name, at(path), v.raw)
		}
	}
	kind := v.kind()
	switch {
	case index < 0:
		known := operatorNames[opAnd:]
		hint := "use one of " + strings.Join(known, ", ")
		if near := nearest.Mistyped(name, known); len(near) > 0 {
			hint = "did you mean " + near[0] + "?"
		}
		c.fail("has the unknown operator %.40q%s: %s", name, at(path), hint)
	case cond.op == opNot:
		cond.parts = []condition{c.compile(v, path, depth)}
	case cond.op == opAnd, cond.op == opOr:
		requires(kind == '[' && len(v.open()) > 0, "a list of conditions")
		for i := range v.open() {
			cond.parts = append(cond.parts, c.compile(&v.items[i], path, depth))
		}
	case path == "":
		c.fail(`has %s outside of a field: write {"data":{"name":{"%s":…}}}`, name, name)
	case !c.count(path, depth+v.prepare()):
	case cond.op == opExist:
		requires(kind == 't' || kind == 'f', "true or false")
	case cond.op >= opGt && cond.op <= opLte:
		requires(kind == '"' || kind == '0', "a number or a string")
	case cond.op == opIn, cond.op == opNin:
		requires(kind != '{' && !slices.ContainsFunc(v.items, func(item value) bool { return item.isContainer() }), "a plain value or a list of them")
	case cond.op == opStartsWith, cond.op == opEndsWith:
		requires(kind == '"' || kind == '[' && !slices.ContainsFunc(v.items, func(item value) bool { return item.kind() != '"' }), "a string or a list of strings")
	}
	return cond
}

func at(path string) string {
	if path == "" {
		return ""
	}
	return fmt.Sprintf(" at %.100s", path)
}
