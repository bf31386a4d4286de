package flagvalue

import (
	"fmt"
	"net/http"
	"strings"
)

// ParseHeaders parses "Name: value" lines. Names must be unique, because the API takes headers as a
// JSON object.
func ParseHeaders(lines []string) (map[string]string, error) {
	headers := make(map[string]string, len(lines)+1)
	for _, line := range lines {
		name, value, ok := strings.Cut(line, ":")
		name = strings.TrimSpace(name)
		if !ok || name == "" {
			return nil, fmt.Errorf("--header %q is not NAME:VALUE", line)
		}
		if HasHeader(headers, name) {
			return nil, fmt.Errorf("--header %s is given twice", name)
		}
		headers[name] = strings.TrimSpace(value)
	}
	return headers, nil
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
