package terminal

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// A Response is what the server has kept of a receiver's response to a send or a message.
type Response struct {
	Attempt   int
	Headers   map[string]string
	Location  string // of a redirect
	Advice    string // optional; follows the headers
	Body      []byte
	Truncated bool
}

// Print prints the headers and up to maxBodyBytes of the body, or nothing if there are none.
func (r *Response) Print(w io.Writer, p Painter, maxBodyBytes int) {
	if len(r.Body) == 0 && len(r.Headers) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\n", p.Dim(fmt.Sprintf("response to attempt %d", r.Attempt)))
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		fmt.Fprintf(w, "  %s %s\n", p.Dim(Printable(name)+":"), Printable(r.Headers[name]))
	}
	if r.Location != "" {
		fmt.Fprintf(w, "  %s %s\n", p.Dim("redirects are not followed: if this URL is the right one, send to"), Printable(r.Location))
	}
	if r.Advice != "" {
		fmt.Fprintf(w, "  %s\n", p.Dim(r.Advice))
	}
	if len(r.Body) == 0 {
		return
	}
	if len(r.Headers) > 0 {
		fmt.Fprintln(w)
	}
	fmt.Fprintln(w, BodyText(p, "  ", r.Body, maxBodyBytes))
	if r.Truncated {
		fmt.Fprintf(w, "  %s\n", p.Dim("(the response was longer; only its start is kept)"))
	}
}

// ShortBodyBytes is how much of a response is shown below a table of attempts.
const ShortBodyBytes = 1024
