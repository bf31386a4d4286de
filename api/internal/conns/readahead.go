package conns

import (
	"bytes"
	"slices"
	"strconv"
)

const (
	// A chunked body that is not read ahead reserves its route's maximum. At an inbox that is most of the
	// inbox's share, so there more is read ahead, and charged to a pool of its own as it arrives.
	inboxAheadBytes    = 1 << 20
	allInboxAheadBytes = 16 << 20
)

// ReadAhead reads the start of a chunked body before fasthttp does. If that is the whole body, it returns a
// bound on its size. fasthttp cannot find that out itself, because it allocates the announced size of each
// chunk. headerBytes is the length of the head after its first line. The caller must call EndReadAhead.
//
// The result does not frame the request: fasthttp parses the same bytes again, under a limit.
func (c *Conn) ReadAhead(p Payer, headerBytes int) (size int, isWhole bool) {
	c.protectBody(p)
	_, afterLine, _ := bytes.Cut(bytes.TrimLeft(c.RequestStart(), "\r\n"), []byte("\n"))
	if len(afterLine) < headerBytes {
		return 0, false
	}
	body := slices.Clip(afterLine[headerBytes:]) // so that appending leaves fasthttp's buffer alone
	buffered, limit := len(body), SmallBodyBytes
	if p.Unverified {
		limit = inboxAheadBytes
	}
	defer func() { c.Unread(body[buffered:]) }()

	for next := 0; next <= limit; { // the offset of the next chunk
		if line, _, hasLine := bytes.Cut(body[min(next, len(body)):], []byte("\n")); hasLine {
			digits, _, _ := bytes.Cut(line, []byte(";"))
			size, err := strconv.ParseUint(string(bytes.TrimSpace(digits)), 16, 24)
			if err != nil || size == 0 {
				c.body.hasLastChunk = c.body.hasLastChunk && next <= SmallBodyBytes // a larger body waits for its reservation
				return next, err == nil
			}
			next += len(line) + len("\n") + int(size) + len("\r\n")
			continue
		}
		if len(body) >= limit {
			break
		}
		if body = slices.Grow(body, 1<<10); p.Unverified && len(body) >= SmallBodyBytes && !c.chargeReadAhead(cap(body)) {
			break
		}
		n, err := c.read(body[len(body):min(cap(body), limit)])
		body = body[:len(body)+n]
		if n == 0 && err != nil {
			return next, true // fasthttp meets the same error, and reports it
		}
	}
	return 0, false
}

// chargeReadAhead sets the bytes that c holds of the pool, and reports whether the pool is within its bound.
func (c *Conn) chargeReadAhead(n int) bool {
	total := c.tracker.bodies.ahead.Add(int64(n - c.body.ahead))
	c.body.ahead = n
	return total <= allInboxAheadBytes
}

// EndReadAhead is for the time when a body has its reservation, or was refused.
func (c *Conn) EndReadAhead() { c.chargeReadAhead(0) }
