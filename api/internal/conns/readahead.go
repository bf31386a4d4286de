package conns

import (
	"bytes"
	"slices"
	"strconv"
)

// ReadAhead reads up to SmallBodyBytes of a chunked body before fasthttp does, and reports whether the
// body is small. A small body needs no reservation. fasthttp cannot find that out itself, because it
// allocates the announced size of each chunk. headerBytes is the length of the head after its first line.
//
// The result does not frame the request: fasthttp parses the same bytes again, under a limit.
func (c *Conn) ReadAhead(p Payer, headerBytes int) (isSmall bool) {
	c.protectBody(p)
	_, afterLine, _ := bytes.Cut(bytes.TrimLeft(c.RequestStart(), "\r\n"), []byte("\n"))
	if len(afterLine) < headerBytes {
		return false
	}
	body := slices.Clip(afterLine[headerBytes:]) // so that appending leaves fasthttp's buffer alone
	buffered := len(body)
	defer func() { c.Unread(body[buffered:]) }()

	for next := 0; next <= SmallBodyBytes; { // the offset of the next chunk
		if line, _, isWhole := bytes.Cut(body[min(next, len(body)):], []byte("\n")); isWhole {
			digits, _, _ := bytes.Cut(line, []byte(";"))
			size, err := strconv.ParseUint(string(bytes.TrimSpace(digits)), 16, 16)
			if err != nil || size == 0 {
				return err == nil
			}
			next += len(line) + len("\n") + int(size) + len("\r\n")
			continue
		}
		if len(body) >= SmallBodyBytes {
			return false
		}
		body = slices.Grow(body, 1<<10)
		n, err := c.read(body[len(body):min(cap(body), SmallBodyBytes)])
		body = body[:len(body)+n]
		if n == 0 && err != nil {
			return true // fasthttp meets the same error, and reports it
		}
	}
	return false
}
