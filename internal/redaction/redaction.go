// Package redaction reads the list of a send's fields that no API shows, such as "body,header[X-Token]".
package redaction

import "strings"

// A List names the fields of a send that are not shown.
type List struct {
	Body, AllHeaders bool
	Headers          map[string]bool // in lower case
}

// Parse reads a list of fields. If it is invalid, the result redacts everything.
func Parse(text string) (r List, ok bool) {
	for field := range strings.SplitSeq(strings.ToLower(text), ",") {
		kind, rest, hasName := strings.Cut(strings.TrimSpace(field), "[")
		name, isClosed := strings.CutSuffix(rest, "]")
		name = strings.TrimSpace(name)
		switch isHeader := kind == "header" || kind == "headers"; {
		case !hasName && kind == "":
		case !hasName && kind == "body":
			r.Body = true
		case !hasName && isHeader:
			r.AllHeaders = true
		case isHeader && isClosed && name != "" && !strings.ContainsAny(name, "[]\"' "):
			if r.Headers == nil {
				r.Headers = make(map[string]bool)
			}
			r.Headers[name] = true
		default:
			return List{Body: true, AllHeaders: true}, false
		}
	}
	return r, true
}
