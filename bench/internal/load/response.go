package load

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"strconv"

	"github.com/harepost/harepost/bench/internal/jsonscan"
)

// Size limits of a response and of its header. Batch responses are the largest.
const (
	maxResponseBytes = 8 << 20
	maxHeaderBytes   = 16 << 10
)

// A response holds the parts of an HTTP response that the generator needs.
type response struct {
	status        int
	closing       bool // the connection cannot be reused
	hasRetryAfter bool
	body          []byte // valid until the next response is read
}

// readResponse reads one response into buffer. It also returns the buffer, which may have grown.
func readResponse(conn io.Reader, buffer []byte) (response, []byte, error) {
	have, head := 0, -1
	var a response
	length := 0
	for {
		n, err := conn.Read(buffer[have:])
		have += n
		if n == 0 && err != nil {
			return response{closing: true}, buffer, err
		}
		if head < 0 {
			if head = bytes.Index(buffer[:have], []byte("\r\n\r\n")); head >= 0 {
				head += len("\r\n\r\n")
				if a, length, err = parseHead(buffer[:head]); err != nil {
					return a, buffer, err
				}
			} else if have >= maxHeaderBytes {
				return response{closing: true}, buffer, fmt.Errorf("response header exceeds %d bytes", maxHeaderBytes)
			}
		}
		if head >= 0 && length == chunked {
			if a.body, err = dechunk(buffer[head:have]); err != io.ErrUnexpectedEOF {
				return a, buffer, err
			}
		} else if head >= 0 && have >= head+length {
			if have > head+length {
				return response{closing: true}, buffer, fmt.Errorf("%d unexpected bytes after the response", have-head-length)
			}
			a.body = buffer[head:have]
			return a, buffer, nil
		}
		if have == len(buffer) {
			if have >= maxResponseBytes {
				return response{closing: true}, buffer, fmt.Errorf("response exceeds %d bytes", maxResponseBytes)
			}
			buffer = append(buffer, make([]byte, len(buffer))...)
		}
	}
}

// chunked is the length of a body that comes in chunks, as it may from a proxy.
const chunked = -1

// dechunk decodes a chunked body without trailers. It returns io.ErrUnexpectedEOF for a part of one.
func dechunk(chunks []byte) ([]byte, error) {
	if !bytes.HasSuffix(chunks, []byte("0\r\n\r\n")) {
		return nil, io.ErrUnexpectedEOF
	}
	return io.ReadAll(httputil.NewChunkedReader(bytes.NewReader(chunks)))
}

// parseHead parses the status line and the header fields, and returns the length of the body.
func parseHead(head []byte) (a response, length int, err error) {
	broken := response{closing: true}
	line, rest, _ := bytes.Cut(head, []byte("\r\n"))
	if len(line) < len("HTTP/1.1 200") || string(line[:8]) != "HTTP/1.1" {
		return broken, 0, fmt.Errorf("not an HTTP/1.1 response: %.40q", line)
	}
	if a.status, err = strconv.Atoi(string(line[9:12])); err != nil {
		return broken, 0, fmt.Errorf("invalid response status: %w", err)
	}
	for len(rest) > 0 {
		line, rest, _ = bytes.Cut(rest, []byte("\r\n"))
		name, value, _ := bytes.Cut(line, []byte(":"))
		value = bytes.TrimSpace(value)
		switch {
		case bytes.EqualFold(name, []byte("Content-Length")):
			if length, err = strconv.Atoi(string(value)); err != nil || length < 0 {
				return broken, 0, fmt.Errorf("invalid response length: %.40q", value)
			}
		case bytes.EqualFold(name, []byte("Connection")):
			a.closing = bytes.EqualFold(value, []byte("close"))
		case bytes.EqualFold(name, []byte("Retry-After")):
			a.hasRetryAfter = len(value) > 0
		case bytes.EqualFold(name, []byte("Transfer-Encoding")):
			length = chunked
		}
	}
	return a, length, nil
}

// isRefusal reports whether status asks the client to retry later.
func isRefusal(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
}

// eachResult calls result with each item of a batch response, and its status; 202 if accepted.
func eachResult(body []byte, result func(i, status int, item []byte)) error {
	var results []byte
	err := jsonscan.EachMember(body, func(name, value []byte) error {
		if string(name) == `"results"` {
			results = value
		}
		return nil
	})
	if err != nil {
		return err
	}
	return jsonscan.EachElement(results, func(i int, item []byte) error {
		status, err := statusOfResult(item)
		if err == nil {
			result(i, status, item)
		}
		return err
	})
}

// statusOfResult parses one result. Its "status" is a number for a rejected send, and a string such
// as "queued" for an accepted one.
func statusOfResult(item []byte) (status int, err error) {
	status = http.StatusAccepted
	err = jsonscan.EachMember(item, func(name, value []byte) error {
		if string(name) == `"error"` && status == http.StatusAccepted {
			status = 0 // until the number is read
		}
		if string(name) == `"status"` && value[0] != '"' {
			status, err = strconv.Atoi(string(value))
			return err
		}
		return nil
	})
	return status, err
}
