package flagvalue

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/pasted"
)

// ErrNotHeader matches the error of ReadHeaders that repeats a malformed line.
var ErrNotHeader = errors.New("is not NAME:VALUE")

// ReadHeaders reads the values of --header as curl does: "Name: value", "Name;" for an empty value,
// or a file with one of them on each line. Names must be unique, because the API takes headers as a
// JSON object.
func ReadHeaders(sh *terminal.Shell, values []string) (map[string]string, error) {
	headers := make(map[string]string, len(values)+1)
	for _, value := range values {
		text, err := ReadText(sh, "--header", value)
		if err != nil {
			return nil, err
		}
		if pasted.Trim(string(text)) == "" {
			return nil, exit.Usagef("--header %q is empty", value)
		}
		for _, line := range strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' }) {
			if err := addHeader(headers, line); err != nil {
				return nil, exit.AsUsage(err)
			}
		}
	}
	return headers, nil
}

// addHeader adds the header on a line, unless the line is blank.
func addHeader(headers map[string]string, line string) error {
	if line = pasted.Unquote(line); line == "" {
		return nil
	}
	name, value, ok := strings.Cut(line, ":")
	if !ok {
		name, ok = strings.CutSuffix(line, ";")
	}
	if name = pasted.Trim(name); !ok || name == "" {
		return fmt.Errorf("--header %q %w", line, ErrNotHeader)
	}
	if HasHeader(headers, name) {
		return fmt.Errorf("--header %s is given twice: join the values with a comma", name)
	}
	headers[name] = pasted.Trim(value)
	return nil
}

// HasHeader reports whether headers has name, in any case.
func HasHeader(headers map[string]string, name string) bool {
	for n := range headers {
		if http.CanonicalHeaderKey(n) == http.CanonicalHeaderKey(name) {
			return true
		}
	}
	return false
}
