package transport

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math"
	"net"

	"golang.org/x/net/http/httpguts"
)

// A responseBody reads the body of a response off the connection's reader.
type responseBody struct {
	br        *bufio.Reader
	left      int64 // bytes left in the body or chunk; math.MaxInt64 if the body runs until EOF
	chunked   bool
	begun     bool // the first chunk has been read
	ambiguous bool // the framing is irregular: another parser might find a different end

	endsWithConn bool // any end that the peer gives the connection, also a reset, is the body's end
}

// body returns the reader of the body that the head announces.
func (h *responseHead) body(br *bufio.Reader) responseBody {
	b := responseBody{br: br, left: h.length, chunked: h.chunked}
	switch {
	case h.chunked:
		b.left = 0
	case h.length < 0:
		b.left = math.MaxInt64
	}
	return b
}

// Read implements io.Reader. It returns io.EOF only at the end of the body.
func (b *responseBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		if !b.chunked {
			return 0, io.EOF
		}
		if err := b.nextChunk(); err != nil {
			return 0, err
		}
	}
	if int64(len(p)) > b.left {
		p = p[:b.left]
	}
	n, err := b.br.Read(p)
	if b.left != math.MaxInt64 {
		b.left -= int64(n)
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
	} else if b.endsWithConn && closedByPeer(err) && !errors.Is(err, net.ErrClosed) {
		err = io.EOF
	}
	return n, err
}

// nextChunk advances to the data of the next chunk. After the last chunk it skips the trailers and
// returns io.EOF.
func (b *responseBody) nextChunk() error {
	if b.begun {
		if line, err := b.line(); err != nil || len(line) > 0 {
			return badChunk(err)
		}
	}
	b.begun = true
	line, err := b.line()
	if err != nil {
		return badChunk(err)
	}
	size, _, _ := bytes.Cut(line, []byte{';'})
	n, ok := parseNumber(trimBlanks(size), 16)
	if !ok || n == math.MaxInt64 {
		return errChunk
	}
	b.left = n
	if n > 0 {
		return nil
	}
	for {
		line, err := b.line()
		if err != nil {
			return badChunk(err)
		}
		if len(line) == 0 {
			return io.EOF
		}
		name, value, ok := bytes.Cut(line, []byte{':'})
		if !ok || !httpguts.ValidHeaderFieldName(string(name)) || !httpguts.ValidHeaderFieldValue(string(value)) {
			b.ambiguous = true
		}
	}
}

// line returns the next framing line without its line ending.
func (b *responseBody) line() ([]byte, error) {
	line, err := b.br.ReadSlice('\n')
	if len(line) < 2 || line[len(line)-2] != '\r' {
		b.ambiguous = true
	}
	return trimLineEnd(line), err
}

// badChunk returns the error of a framing line that could not be read, or errChunk if err is nil.
func badChunk(err error) error {
	switch err {
	case nil:
		return errChunk
	case io.EOF:
		return io.ErrUnexpectedEOF
	}
	return err
}
