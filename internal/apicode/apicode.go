// Package apicode names the error codes of the API on which the command line branches.
//
// An error response has a code in its field "error", and a sentence for people in its field "detail". A
// code never changes, but the sentence may. Sometimes the two are joined into one text, as in the
// stored error of a refused request or in a response of /api/v1. The code then comes first, followed by
// a colon.
package apicode

import "strings"

// The codes.
const (
	InsufficientScope = "insufficient scope"
	AppMoved          = "the application has moved"
	Copy              = "this server is a copy"
)

// Of returns the code at the start of a text that joins a code and its detail.
func Of(text string) string {
	code, _, _ := strings.Cut(text, ":")
	return code
}
