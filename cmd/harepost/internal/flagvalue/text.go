package flagvalue

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/jsonerror"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/textfile"
)

// ReadText returns a flag's value, the file named by @FILE, or standard input for -, in UTF-8.
func ReadText(sh *terminal.Shell, flag, value string) ([]byte, error) {
	if file, isFile := strings.CutPrefix(value, "@"); isFile || value == "-" {
		var err error
		value, err = ReadBody(sh.Input(), flag, file)
		if sh.Ctx.Err() != nil {
			return nil, exit.ErrInterrupted
		}
		if err != nil {
			return nil, exit.AsUsage(err)
		}
	}
	text, err := textfile.UTF8([]byte(value))
	if err != nil {
		return nil, exit.Usagef("%s %w", flag, err)
	}
	if !utf8.Valid(text) {
		return nil, exit.Usagef("%s is not text in UTF-8 or UTF-16: save it as UTF-8", flag)
	}
	return text, nil
}

// ErrNotObject matches the error of ReadObject for a text that is not even meant as a JSON object.
var ErrNotObject = errors.New("not a JSON object")

type notObjectError struct{ error }

func (e notObjectError) Unwrap() []error { return []error{e.error, ErrNotObject} }

// ReadObject is ReadText for a JSON object. It keeps the object's bytes.
func ReadObject(sh *terminal.Shell, flag, value string) (json.RawMessage, error) {
	text, err := ReadText(sh, flag, value)
	if err != nil {
		return nil, err
	}
	var object json.RawMessage
	if err := jsonerror.Unmarshal(text, &object); err != nil {
		if _, statErr := os.Stat(value); statErr == nil {
			return nil, exit.Usagef("%s is not JSON: to read the file, write @%s", flag, value)
		}
		err = exit.Usagef("%s is not JSON: %w", flag, err)
		if !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
			err = notObjectError{err}
		}
		return nil, err
	}
	if object[0] != '{' {
		return nil, notObjectError{exit.Usagef("%s must be a JSON object", flag)}
	}
	return object, nil
}

// ReadStrings is ReadObject for an object whose values are strings.
func ReadStrings(sh *terminal.Shell, flag, value string) (map[string]string, error) {
	object, err := ReadObject(sh, flag, value)
	if err != nil {
		return nil, err
	}
	var members map[string]any
	_ = json.Unmarshal(object, &members) // only a huge number fails, and that is no string
	values := make(map[string]string, len(members))
	for _, name := range slices.Sorted(maps.Keys(members)) {
		text, ok := members[name].(string)
		if !ok {
			return nil, exit.Usagef("%s: the value of %q must be a string: put it into double quotes", flag, name)
		}
		values[name] = text
	}
	return values, nil
}
