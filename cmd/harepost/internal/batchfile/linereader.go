package batchfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// errLineTooLong means that a line exceeded the limit and was skipped.
var errLineTooLong = errors.New("the line is longer than the limit")

// A lineReader reads LF-terminated lines or larger chunks, and tracks the line number.
type lineReader struct {
	in         *bufio.Reader
	maxBytes   int    // maximum line length
	pushedBack []byte // unread text, returned before in
	line       int    // number of the line that the next byte is in, from 1
}

// next returns the next line including its LF, or io.EOF after the last line. Any other error
// discards the partial line.
func (l *lineReader) next() ([]byte, error) {
	if !bytes.Contains(l.pushedBack, []byte("\n")) {
		if err := l.fill(); err != nil {
			return nil, err
		}
	}
	line := leadingLine(l.pushedBack)
	l.pushedBack = l.pushedBack[len(line):]
	l.line += countLineEnds(line)
	return line, nil
}

// fill appends the text up to the next LF to back, or empties back at an error.
func (l *lineReader) fill() error {
	text, tooLong := l.pushedBack, false
	l.pushedBack = nil
	for {
		part, err := l.in.ReadSlice('\n')
		if tooLong = tooLong || len(text)+len(part) > l.maxBytes; tooLong {
			text = nil
		} else {
			text = append(text, part...)
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil && !errors.Is(err, io.EOF):
			return err
		case tooLong:
			l.line++
			return errLineTooLong
		case len(text) == 0:
			return io.EOF
		}
		l.pushedBack = text
		return nil
	}
}

// chunk returns the buffered bytes, waiting for at least one. They are valid until the next call.
func (l *lineReader) chunk() ([]byte, error) {
	text := l.pushedBack
	l.pushedBack = nil
	if len(text) == 0 {
		if _, err := l.in.Peek(1); err != nil {
			return nil, err
		}
		text, _ = l.in.Peek(l.in.Buffered())
		l.in.Discard(len(text))
	}
	l.line += countLineEnds(text)
	return text, nil
}

// unread pushes back the most recently read text.
func (l *lineReader) unread(text []byte) {
	l.line -= countLineEnds(text)
	l.pushedBack = append(bytes.Clone(text), l.pushedBack...)
}

// skipBlanks skips white space and peeks at the next byte. On an error it returns 0, and the next
// read reports the error.
func (l *lineReader) skipBlanks() byte {
	for {
		text, err := l.chunk()
		if err != nil {
			return 0
		}
		if rest := bytes.TrimLeft(text, " \t\r\n"); len(rest) > 0 {
			l.unread(rest)
			return rest[0]
		}
	}
}

// leadingLine returns the first line of text, including its LF.
func leadingLine(text []byte) []byte {
	if i := bytes.IndexByte(text, '\n'); i >= 0 {
		return text[:i+1]
	}
	return text
}

func countLineEnds(text []byte) int { return bytes.Count(text, []byte("\n")) }

// A lineEndReader converts CRLF and CR to LF, which does not change the meaning of JSON.
type lineEndReader struct {
	in      io.Reader
	afterCR bool
}

// Read implements io.Reader.
func (r *lineEndReader) Read(p []byte) (int, error) {
	for {
		n, err := r.in.Read(p)
		if !r.afterCR && !bytes.Contains(p[:n], []byte("\r")) {
			return n, err
		}
		text := p[:0]
		for _, c := range p[:n] {
			if c == '\n' && r.afterCR {
				r.afterCR = false
				continue
			}
			if r.afterCR = c == '\r'; r.afterCR {
				c = '\n'
			}
			text = append(text, c)
		}
		if len(text) > 0 || err != nil {
			return len(text), err
		}
	}
}
