package svixcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/textfile"
	"github.com/harepost/harepost/internal/weburl"
)

// A ref is an id, uid or name that becomes part of a path. An empty value, a slash or ".." could
// make the request address another object.
type ref string

// UnmarshalText parses the argument.
func (r *ref) UnmarshalText(text []byte) error {
	s := string(text)
	if s == "" || weburl.ChangesPath(s) || strings.ContainsAny(s, `/\`) {
		return fmt.Errorf("%q is not an id, uid or name", s)
	}
	*r = ref(s)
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
	if setField(f, name, value); value != nil && *value == zero {
		f[name] = nil
	}
}

// names is the value of a repeatable flag with comma-separated names. It rejects an empty name, or
// an unset variable in a script would remove a filter.
type names []string

// UnmarshalText adds the names of one occurrence of the flag.
func (n *names) UnmarshalText(text []byte) error {
	for name := range strings.SplitSeq(string(text), ",") {
		if name = strings.TrimSpace(name); name == "" {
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
		f[name], err = readObject(sh, flag, *value)
	}
	return err
}

// readText returns a flag's value, the file named by @FILE, or standard input for -, in UTF-8.
func readText(sh *terminal.Shell, flag, value string) ([]byte, error) {
	if file, isFile := strings.CutPrefix(value, "@"); isFile || value == "-" {
		var err error
		value, err = flagvalue.ReadBody(sh.Input(), flag, file)
		if sh.Ctx.Err() != nil {
			return nil, exit.ErrInterrupted
		}
		if err != nil {
			return nil, exit.AsUsage(err)
		}
	}
	text := textfile.UTF8([]byte(value))
	if !utf8.Valid(text) {
		return nil, exit.Usagef("%s is not text in UTF-8 or UTF-16", flag)
	}
	return text, nil
}

// readObject is readText for a JSON object. It keeps the object's bytes.
func readObject(sh *terminal.Shell, flag, value string) (json.RawMessage, error) {
	text, err := readText(sh, flag, value)
	if err != nil {
		return nil, err
	}
	var object json.RawMessage
	if err := json.Unmarshal(text, &object); err != nil {
		if _, statErr := os.Stat(value); statErr == nil {
			return nil, exit.Usagef("%s is not JSON: to read the file, write @%s", flag, value)
		}
		return nil, exit.Usagef("%s is not JSON: %w", flag, err)
	}
	if object[0] != '{' {
		return nil, exit.Usagef("%s must be a JSON object", flag)
	}
	return object, nil
}

// setTime adds a flag's time to a query, if the flag was given.
func setTime(query url.Values, name string, t time.Time) {
	if !t.IsZero() {
		query.Set(name, t.UTC().Format(time.RFC3339Nano))
	}
}
