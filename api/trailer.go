package api

import (
	"bytes"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

// checkTrailer refuses what fasthttp 1.81 gets wrong at the end of a chunked body, once the body is read:
//
//   - It returns a trailer's field in place of a missing header, which a proxy may have removed for safety.
//   - It ends a trailer at a bare line feed if a whole head follows in its buffer. A proxy may have passed that head
//     as a part of the trailer. So after such a buffer, a head is refused unless it has needed a further read.
func (cs *connServer) checkTrailer(h *fasthttp.RequestHeader) *problem.Problem {
	switch {
	case cs.head.mayBeHidden:
		return malformedHTTP("it follows a chunked body that may end with a bare line feed: end each line with CRLF, or wait for that request's response")
	case !cs.head.isChunked:
		return nil
	case len(h.PeekTrailerKeys()) > 0:
		return malformedHTTP("it has a trailer after its body: send those fields as headers")
	}
	// The buffer is not known for a long head, or one that was pipelined.
	if buffer := cs.conn.RequestStart(); len(buffer) == 0 || buffer[0] == '\n' || bytes.Contains(buffer, []byte("\n\n")) {
		cs.readsAtTrailer = cs.conn.Reads()
	}
	return nil
}
