package svixcmd

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/weburl"
)

// A ref is an id, uid or name that becomes part of a path. An empty value, a slash or ".." could
// make the request address another object.
type ref string

// UnmarshalText parses the argument.
func (r *ref) UnmarshalText(text []byte) error {
	s := pasted.Trim(string(text))
	if s == "" || weburl.ChangesPath(s) || strings.ContainsAny(s, `/\`) {
		return fmt.Errorf("%q is not an id, uid or name", s)
	}
	*r = ref(s)
	return nil
}

// An alias is a ref that may also be any name or a URL, which the resolver replaces by an id.
type alias string

// UnmarshalText parses the argument.
func (a *alias) UnmarshalText(text []byte) error {
	s := pasted.Trim(string(text))
	if s == "" || weburl.ChangesPath(s) {
		return fmt.Errorf("%q is not an id, uid or name", s)
	}
	*a = alias(s)
	return nil
}

// fields is the JSON body of a request. It has only the fields whose flags were given.
type fields map[string]any

// setField adds a flag's value, if the flag was given.
func setField[T any](f fields, name string, value *T) {
	if value != nil {
		f[name] = *value
	}
}

// setOrClear is like setField, but an empty text or 0 clears the field.
func setOrClear[T comparable](f fields, name string, value *T) {
	var zero T
	setField(f, name, value)
	if value != nil && *value == zero {
		f[name] = nil
	}
}

// names is the value of a repeatable flag with comma-separated names. It rejects an empty name, or
// an unset variable in a script would remove a filter.
type names []string

// UnmarshalText adds the names of one occurrence of the flag.
func (n *names) UnmarshalText(text []byte) error {
	for name := range strings.SplitSeq(string(text), ",") {
		if name = pasted.Trim(name); name == "" {
			return errors.New("a name must not be empty")
		}
		*n = append(*n, name)
	}
	return nil
}

// setNames adds a list, unless it is empty.
func (f fields) setNames(name string, list names) {
	if len(list) > 0 {
		f[name] = list
	}
}

// setObject adds the JSON object that a flag names, if the flag was given.
func (f fields) setObject(sh *terminal.Shell, name, flag string, value *string) (err error) {
	if value != nil {
		f[name], err = flagvalue.ReadObject(sh, flag, *value)
	}
	return err
}

// graceSeconds returns the value of --grace for a request.
func graceSeconds(grace time.Duration) (int64, error) {
	if grace < 0 || grace > 7*24*time.Hour || grace%time.Second != 0 {
		return 0, exit.Usagef("--grace must be whole seconds from 0s to 7d, not %s", grace)
	}
	return int64(grace / time.Second), nil
}

// setTime adds a flag's time to a query, if the flag was given.
func setTime(query url.Values, name string, t time.Time) {
	if !t.IsZero() {
		query.Set(name, t.UTC().Format(time.RFC3339Nano))
	}
}
