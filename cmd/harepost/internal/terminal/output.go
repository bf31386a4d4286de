package terminal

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

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/internal/syserr"
)

// An Output wraps standard output and records the first write error, so that commands need not
// check each write. Lost output must fail the command: it may contain a key that is shown only
// once.
type Output struct {
	w    io.Writer
	stop context.CancelFunc // cancels the command when a write fails

	mu  sync.Mutex // listen prints from many connections
	err error      // first write error; later writes are skipped
}

// NewOutput wraps w. It calls stop when a write fails.
func NewOutput(w io.Writer, stop context.CancelFunc) *Output { return &Output{w: w, stop: stop} }

// Write implements io.Writer. After a failure it keeps returning the same error.
func (o *Output) Write(p []byte) (int, error) {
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

// Result returns the final error of a command that returned err. A write error takes precedence
// over everything except a storage failure.
func (o *Output) Result(err error) error {
	o.mu.Lock()
	lost := o.err
	o.mu.Unlock()
	switch {
	case lost == nil || exit.StatusOf(err) == exit.StorageFailed:
		return err
	case syserr.Is(lost, syscall.EPIPE):
		return exit.With(exit.Failed, nil) // the reader, such as head(1), has exited
	case errors.Is(err, lost):
		return exit.With(exit.Failed, err)
	}
	return exit.With(exit.Failed, lost)
}

// unwrapped returns the stream underlying an Output, or stream itself.
func unwrapped(stream any) any {
	if o, ok := stream.(*Output); ok {
		return o.w
	}
	return stream
}

// PrintJSON prints v as indented JSON.
func PrintJSON(w io.Writer, v any) error { return EncodeJSON(w, v, "  ") }

// PrintJSONLine prints v as JSON on one line.
func PrintJSONLine(w io.Writer, v any) error { return EncodeJSON(w, v, "") }

// EncodeJSON writes v as JSON with the given indent, escaping invisible characters.
func EncodeJSON(w io.Writer, v any, indent string) error {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(w, PrintableJSON(text.String()))
	return err
}
