package fields

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
)

// A Body is a request's body under /v1 or /v2. It has the rules of a [jsondec.Decoder]: the first
// error is a 400 that names its field, and so is an unknown field.
type Body struct {
	*Object
	rules    bodyRules
	warnings jsondec.Warnings
}

// ParseBody reads a body, which must be a JSON object.
func ParseBody(raw []byte, maxWarnings int) *Body {
	b := &Body{warnings: jsondec.Warnings{Limit: maxWarnings}}
	b.Object = Parse(&b.rules, raw, 0)
	return b
}

// Check records err, unless it is nil or follows another error.
func (b *Body) Check(err error) { b.rules.check(err) }

// Err returns the first error so far.
func (b *Body) Err() error { return b.rules.err }

// Warn adds a warning, unless it is empty.
func (b *Body) Warn(text string) {
	if text != "" {
		b.warnings.Warn(text)
	}
}

// Finish returns the warnings, and the first error, or else an error for an unknown field. A handler must
// call it after its last field, and before it changes anything.
func (b *Body) Finish() (*jsondec.Warnings, error) {
	for f := range b.Unknown() {
		b.Check(jsondec.UnknownField(nameOf(f), f.knownPaths()))
		break
	}
	return &b.warnings, b.Err()
}

// bodyRules is the Dialect of a Body.
type bodyRules struct{ err error }

func (r *bodyRules) check(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *bodyRules) Members(f Field) (members []Member) {
	var d jsondec.Decoder
	d.Reset(f.Raw)
	err := d.ReadBody(func(name []byte) error {
		value, err := d.Value()
		members = append(members, Member{Name: name, Value: value})
		return err
	})
	if err != nil {
		r.check(err)
		return nil
	}
	return members
}

func (r *bodyRules) Int(f Field, low, high int) int {
	n, err := jsondec.ParseInt(nameOf(f), f.Raw)
	if err == nil && (n < int64(low) || n > int64(high)) {
		err = problem.Invalid(nameOf(f), strconv.FormatInt(n, 10), fmt.Sprintf("from %d to %d", low, high))
	}
	if err != nil {
		r.check(err)
		return 0
	}
	return int(n)
}

func (r *bodyRules) WrongType(f Field, allowed string) {
	r.check(problem.Invalid(nameOf(f), jsondec.KindName(f.Raw), allowed))
}

func (r *bodyRules) Fail(f Field, rule string) { r.check(problem.Refused(nameOf(f), "it "+rule)) }

// nameOf returns a field's name in an error, such as "endpoints[0].url".
func nameOf(f Field) string {
	var name string
	for _, step := range f.Path() {
		if step.IsItem {
			name += "[" + step.Name + "]"
		} else {
			name += "." + problem.Clip([]byte(step.Name))
		}
	}
	return strings.TrimPrefix(name, ".")
}
