package batchfile

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/jsonerror"
	"github.com/harepost/harepost/internal/textfile"
)

// Limits of one request. They are well below the server's 10,000 sends and 16 MiB, so that progress
// can be shown and few sends are in doubt if a response is lost. A send above MaxRequestBytes gets
// its own request. A send above MaxSendBytes is refused without being buffered.
const (
	MaxRequestSends = 1000
	MaxRequestBytes = 4 << 20
	MaxSendBytes    = 64 << 20
)

// A Send is one send of a file.
type Send struct {
	Position
	Text      []byte        // ends with a newline; nil if the send was refused locally
	Refusal   *client.Error // set if text is nil
	MultiLine bool          // the text has several lines, so it cannot be sent as NDJSON
	Syntax    error         // why the text is not JSON; it is sent all the same, to keep the request whole
}

// A Position locates a send in its file.
type Position struct {
	Line int // from 1
	Item int // index in an array, from 1; 0 outside arrays
}

// String formats the position for a message.
func (p Position) String() string {
	if p.Item > 0 {
		return fmt.Sprintf("item %d (line %d)", p.Item, p.Line)
	}
	return fmt.Sprintf("line %d", p.Line)
}

func (p Position) place() jsonerror.Place { return jsonerror.Place{Line: p.Line, Column: 1} }

// Number returns the number of the item or of the line, and which of the two it is.
func (p Position) Number() (n int, unit string) {
	if p.Item > 0 {
		return p.Item, "item"
	}
	return p.Line, "line"
}

// A Reader splits a file into requests. The file may contain one send per line, multi-line
// objects, or arrays of sends.
type Reader struct {
	lines lineReader
	held  *Send        // already read, but did not fit into the previous request
	array *arrayReader // nil: not in an array
	begun bool         // a send outside an array was read, so no array can follow
	err   error        // the error that ended reading; io.EOF at the end of the file

	json jsontext.Decoder // validates single lines
	text bytes.Buffer     // input of json
}

// NewReader returns a Reader for a file in UTF-8, or in UTF-16 with a byte order mark. It waits for the
// first bytes.
func NewReader(r io.Reader) *Reader {
	in := bufio.NewReaderSize(&lineEndReader{in: textfile.NewReader(r)}, 64<<10)
	b := &Reader{lines: lineReader{in: in, maxBytes: MaxSendBytes, line: 1}}
	if head, _ := in.Peek(4); textfile.IsUTF16(head) { // an error comes again with the next read
		b.err = fmt.Errorf("the file %w", textfile.ErrUnmarked)
	}
	return b
}

// Next returns the sends of the next request, or io.EOF at the end of the file.
func (b *Reader) Next() ([]Send, error) {
	var sends []Send
	size, spans, invalid := 0, false, false
	for len(sends) < MaxRequestSends {
		if b.held == nil {
			b.held = b.read()
		}
		s := b.held
		if s == nil {
			break
		}
		size, spans, invalid = size+len(s.Text), spans || s.MultiLine, invalid || s.Syntax != nil
		needsOwnRequest := size > MaxRequestBytes || s.Text == nil || spans && invalid
		if len(sends) > 0 && needsOwnRequest {
			break
		}
		sends = append(sends, *s)
		b.held = nil
		if s.Text == nil {
			break
		}
	}
	if len(sends) == 0 {
		return nil, b.err
	}
	return sends, nil
}

// jsonOptions are lenient, because the server validates the contents of a send.
var jsonOptions = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// read returns the next send, or nil after setting b.err. It drops a partially read line.
func (b *Reader) read() *Send {
	for b.err == nil {
		if b.array == nil && !b.begun && b.lines.skipBlanks() == '[' {
			b.array = newArrayReader(&b.lines)
		}
		if b.array != nil {
			s, err := b.array.next()
			if s == nil && err == nil { // end of the array
				b.array = nil
				continue
			}
			b.err = err
			return s
		}
		at := Position{Line: b.lines.line}
		line, err := b.lines.next()
		if errors.Is(err, errLineTooLong) {
			return &Send{Position: at, Refusal: &client.Error{
				Status: http.StatusRequestEntityTooLarge, Message: "send is too large",
				Detail: fmt.Sprintf("it may have %d bytes", MaxSendBytes),
			}}
		}
		if err != nil {
			b.err = inLine(b.lines.line, err)
			return nil
		}
		line = bytes.TrimPrefix(line, []byte("\ufeff")) // concatenated files have byte order marks in the middle
		if text := bytes.TrimSpace(line); len(text) > 0 {
			b.begun = true
			return b.parse(at, line, text)
		}
	}
	return nil
}

// inLine adds the line number to any error other than io.EOF.
func inLine(line int, err error) error {
	if errors.Is(err, io.EOF) {
		return err
	}
	return fmt.Errorf("line %d: %w", line, err)
}

// parse returns the send that starts on line. text is the line without surrounding space.
func (b *Reader) parse(at Position, line, text []byte) *Send {
	b.text = *bytes.NewBuffer(text)
	b.json.Reset(&b.text, jsonOptions...)
	err := b.json.SkipValue()
	if errors.Is(err, io.ErrUnexpectedEOF) && text[0] == '{' {
		return b.parseObject(at, line)
	}
	more := len(bytes.TrimSpace(b.json.UnreadBuffer())) > 0
	s := &Send{Position: at, Text: append(bytes.Clone(text), '\n')}
	if err != nil || more {
		s.Syntax = jsonerror.Check(at.place(), line)
	}
	return s
}

// parseObject returns a send whose object starts on line and ends on a later one.
func (b *Reader) parseObject(at Position, line []byte) *Send {
	r := &valueReader{fill: b.lines.next, text: bytes.Clone(line)}
	d := jsontext.NewDecoder(r, jsonOptions...)
	err := d.SkipValue()
	if r.err != nil && !errors.Is(r.err, io.EOF) {
		b.err = inLine(b.lines.line, r.err)
		return nil
	}
	if err == nil {
		end := d.InputOffset()
		b.lines.unread(r.text[end:])
		return &Send{Position: at, Text: append(bytes.TrimSpace(r.text[:end:end]), '\n'), MultiLine: true}
	}

	// Resume at the next line that starts an object and is indented no more than this one. Usually
	// this line was truncated, and the next send starts on the following line.
	end := len(line)
	for !beginsObject(r.text[end:], bytes.IndexByte(line, '{')) {
		if end < len(r.text) {
			end += len(leadingLine(r.text[end:]))
		} else if r.more() != nil {
			break
		}
	}
	b.lines.unread(r.text[end:])
	if end == len(line) {
		syntax := jsonerror.Check(at.place(), line)
		return &Send{Position: at, Text: append(bytes.TrimSpace(line), '\n'), Syntax: syntax}
	}
	return &Send{Position: at, Refusal: &client.Error{
		Status: http.StatusBadRequest, Message: "malformed JSON",
		Detail: fmt.Sprintf("%s; nothing from line %d to %d was sent", jsonerror.Check(at.place(), r.text[:end]), at.Line, b.lines.line-1),
	}}
}

// beginsObject reports whether text starts with an object after at most indent spaces or tabs.
func beginsObject(text []byte, indent int) bool {
	rest := bytes.TrimLeft(text, " \t")
	return len(text)-len(rest) <= indent && len(rest) > 0 && rest[0] == '{'
}

// An arrayReader reads an array of sends.
type arrayReader struct {
	lines *lineReader
	from  *valueReader
	json  *jsontext.Decoder
	place jsonerror.Place // where from.text starts
	item  int
}

func newArrayReader(lines *lineReader) *arrayReader {
	r := &valueReader{fill: lines.chunk}
	return &arrayReader{lines: lines, from: r, json: jsontext.NewDecoder(r, jsonOptions...), place: Position{Line: lines.line}.place()}
}

// next returns the next send, or nil after the last one.
func (a *arrayReader) next() (*Send, error) {
	if a.json.StackDepth() == 0 {
		if _, err := a.json.ReadToken(); err != nil { // the bracket
			return nil, a.explain(err)
		}
	}
	if a.json.PeekKind() == ']' {
		if _, err := a.json.ReadToken(); err != nil {
			return nil, a.explain(err)
		}
		a.lines.unread(a.from.text[a.json.InputOffset()-a.from.dropped:])
		return nil, nil
	}
	value, err := a.json.ReadValue()
	if err != nil {
		return nil, a.explain(err)
	}
	text := append(bytes.Clone(value), '\n')
	end := a.json.InputOffset()
	a.place = a.place.After(a.from.drop(end - int64(len(value))))
	a.item++
	s := &Send{Position: Position{a.place.Line, a.item}, Text: text, MultiLine: countLineEnds(text) > 1}
	a.place = a.place.After(a.from.drop(end))
	return s, nil
}

// explain adds the position to a decoding error. Reading cannot resume, because the start of the
// next send is unknown.
func (a *arrayReader) explain(err error) error {
	end := a.place.After(a.from.text).Line
	if a.from.err != nil && !errors.Is(a.from.err, io.EOF) {
		return inLine(end, a.from.err)
	}
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok && !errors.Is(err, io.ErrUnexpectedEOF) {
		offset := int(e.ByteOffset - a.from.dropped)
		return fmt.Errorf("%s: malformed JSON after item %d of the array: %w", a.place.After(a.from.text[:offset]), a.item, e.Err)
	}
	return inLine(end, fmt.Errorf("malformed JSON: the array is not closed after item %d", a.item))
}

// A valueReader feeds a decoder and retains the text, so that read-ahead can be unread.
type valueReader struct {
	fill    func() ([]byte, error)
	text    []byte
	given   int   // bytes of text passed to the decoder
	dropped int64 // bytes discarded before text
	err     error // first error from fill
}

// more reads more text.
func (r *valueReader) more() error {
	if r.err != nil {
		return r.err
	}
	var text []byte
	if text, r.err = r.fill(); r.err == nil && len(r.text)+len(text) > MaxSendBytes+64<<10 {
		r.err = fmt.Errorf("a send is longer than the limit of %d bytes", MaxSendBytes)
	}
	r.text = append(r.text, text...)
	return r.err
}

// Read implements io.Reader.
func (r *valueReader) Read(p []byte) (int, error) {
	if r.given == len(r.text) {
		if err := r.more(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.text[r.given:])
	r.given += n
	return n, nil
}

// drop removes and returns the text before the given decoder offset.
func (r *valueReader) drop(offset int64) []byte {
	n := int(offset - r.dropped)
	text := r.text[:n]
	r.text, r.given, r.dropped = r.text[n:], r.given-n, offset
	return text
}
