package fields

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/internal/credential"
)

// A SecretBody is a body with a credential or a signing key, under any API. Its names may be in
// snake or camel case. Its error is a [*credential.FieldError], which never repeats a value.
type SecretBody struct {
	*Object
	rules secretRules
}

// ParseSecretBody reads a body, which must be a JSON object.
func ParseSecretBody(raw []byte) *SecretBody {
	b := &SecretBody{}
	b.Object = Parse(&b.rules, raw, AnyCase)
	b.Strict()
	return b
}

// Err returns the first error. It ignores unknown fields.
func (b *SecretBody) Err() error { return b.rules.err }

// Finish returns the first error, or else an error for an unknown field.
func (b *SecretBody) Finish() error {
	for f := range b.Unknown() {
		f.Fail("is not a known field: " + f.Advice())
		break
	}
	return b.Err()
}

// secretRules is the Dialect of a SecretBody.
type secretRules struct{ err error }

// maxNameBytes is how much of a field's name an error repeats.
const maxNameBytes = 100

func (r *secretRules) refuse(name, rule string) {
	if r.err == nil {
		name = strings.ToValidUTF8(name[:min(len(name), maxNameBytes)], "")
		r.err = &credential.FieldError{Field: cmp.Or(name, "body"), Reason: rule}
	}
}

func (r *secretRules) Members(f Field) (members []Member) {
	if f.parent == nil {
		r.checkSyntax(f.Raw)
	}
	if r.err != nil {
		return nil
	}
	object := jsondec.NewReader(f.Raw)
	_ = object.Members(func(name jsontext.Value) error { // the whole body is valid
		value, err := object.Value()
		members = append(members, Member{Name: jsondec.Unquote(name), Value: value})
		return err
	})
	return members
}

// checkSyntax is stricter than a jsondec.Reader, since a secret must arrive unchanged: it refuses half
// a surrogate pair, and a repeated name at any depth. The parser's own message could show a secret.
func (r *secretRules) checkSyntax(body []byte) {
	if !bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) {
		r.refuse("", "must be one JSON object")
		return
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(body))
	_, err := d.ReadToken()
	for err == nil && d.StackDepth() > 0 {
		_, err = d.ReadToken()
	}
	if err == nil {
		if _, err = d.ReadToken(); err == io.EOF {
			return
		}
	}
	var names []string
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		names = slices.Collect(syntax.JSONPointer.Tokens())
	}
	rule := `is not valid JSON: a line break in a string must be written as \n`
	if errors.Is(err, jsontext.ErrDuplicateName) {
		rule = repeatedRule
	}
	r.refuse(strings.Join(names, "."), rule)
}

func (r *secretRules) Int(f Field, low, high int) int {
	n, err := strconv.Atoi(string(f.Raw))
	switch {
	case err != nil:
		r.WrongType(f, "a whole number")
	case n < low || n > high:
		r.Fail(f, fmt.Sprintf("must be from %d to %d", low, high))
	default:
		return n
	}
	return 0
}

func (r *secretRules) WrongType(f Field, allowed string) { r.Fail(f, "must be "+allowed) }

func (r *secretRules) Fail(f Field, rule string) {
	if r.err != nil { // a long list may fail in every item
		return
	}
	var names []string
	for _, step := range f.Path() {
		names = append(names, step.Name)
	}
	r.refuse(strings.Join(names, "."), rule)
}
