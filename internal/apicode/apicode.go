// Package apicode names the error codes of the API on which the command line branches.
//
// An error response has a code in its field "error", which never changes, and a sentence for people in
// "detail", which may. Where the two are joined into one text, as in a stored refusal or a response of
// /api/v1, the code comes first, followed by a colon.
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
