package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"syscall"

	"github.com/harepost/harepost/internal/syserr"
)

// An output wraps standard output and records the first write error, so that commands need not
// check each write. Lost output must fail the command: it may contain a key that is shown only
// once.
type output struct {
	w    io.Writer
	stop context.CancelFunc // cancels the command when a write fails

	mu  sync.Mutex // listen prints from many connections
	err error      // first write error; later writes are skipped
}

// newOutput wraps w. It calls stop when a write fails.
func newOutput(w io.Writer, stop context.CancelFunc) *output { return &output{w: w, stop: stop} }

// Write implements io.Writer. After a failure it keeps returning the same error.
func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return 0, o.err
	}
	n, err := o.w.Write(p)
	if err != nil {
		if e, ok := errors.AsType[*fs.PathError](err); ok {
			err = e.Err // the path is always /dev/stdout, even if redirected
		}
		o.err = fmt.Errorf("the output could not be written: %w", err)
		o.stop()
	}
	return n, o.err
}

// result returns the final error of a command that returned err. A write error takes precedence
// over everything except a storage failure.
func (o *output) result(err error) error {
	o.mu.Lock()
	lost := o.err
	o.mu.Unlock()
	switch {
	case lost == nil || statusOf(err) == exitStorageFailed:
		return err
	case syserr.Is(lost, syscall.EPIPE):
		return exitWith(exitFailed, nil) // the reader, such as head(1), has exited
	case errors.Is(err, lost):
		return exitWith(exitFailed, err)
	}
	return exitWith(exitFailed, lost)
}

// unwrapped returns the stream underlying an Output, or stream itself.
func unwrapped(stream any) any {
	if o, ok := stream.(*output); ok {
		return o.w
	}
	return stream
}

// printJSON prints v as indented JSON.
func printJSON(w io.Writer, v any) error { return encodeJSON(w, v, "  ") }

// printJSONLine prints v as JSON on one line.
func printJSONLine(w io.Writer, v any) error { return encodeJSON(w, v, "") }

// encodeJSON writes v as JSON with the given indent, escaping invisible characters.
func encodeJSON(w io.Writer, v any, indent string) error {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(w, printableJSON(text.String()))
	return err
}
