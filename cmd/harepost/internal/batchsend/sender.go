// Package batchsend sends a file of sends or messages in batches, and reports the result of each line.
package batchsend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/batchfile"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

// An API takes the items of a file, which are sends or messages.
type API interface {
	// Submit makes a request for items, and returns the result of each. An error that is
	// client.ErrTooLarge asks for a request with fewer items.
	Submit(ctx context.Context, items []batchfile.Send) ([]Result, error)

	// Refusal returns e as the result of an item.
	Refusal(e *client.Error) Result

	// Noun returns "sends" or "messages".
	Noun() string
}

// A Result says whether one item was accepted, and under which id.
type Result struct {
	ID        string
	Duplicate bool
	Warnings  []string
	Err       error // nil if the item was accepted
	JSON      any   // the result as the API shows it
}

// An Outcome is one line of --json.
type Outcome struct {
	Line   int `json:"line"`
	Item   int `json:"item,omitempty"` // index in an array, from 1
	Result any `json:"result"`
}

// A sender sends a file and counts the results.
type sender struct {
	sh       *terminal.Shell
	c        remote.Flags
	api      API
	bar      *terminal.Progress
	accepted int64
	repeated int64
	refused  int64
	reasons  notices // why items were refused
	warnings notices
	last     *batchfile.Position // the last item with a result, or nil
}

// File sends the file that --batch names.
func File(sh *terminal.Shell, flags remote.Flags, api API, path string) error {
	in := sh.Input()
	size := int64(-1)
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return exit.Usagef("--batch: %w", err)
		}
		defer f.Close()
		in = f
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
	}
	read := &countingReader{r: in}
	b := &sender{sh: sh, c: flags, api: api, bar: terminal.NewProgress(sh.Err, "bytes sent", time.Now())}
	err := b.sendAll(sh.Ctx, batchfile.NewReader(read), func() terminal.Counts {
		return terminal.Counts{Total: size, Done: min(read.n, max(size, 0))}
	})
	b.bar.End()
	b.warnings.summarize(sh.Err)
	b.reasons.summarize(sh.Err)
	fmt.Fprintf(sh.Err, "accepted %s, duplicates %s, refused %s\n", phrase.Count(b.accepted), phrase.Count(b.repeated), phrase.Count(b.refused))
	switch {
	case err != nil:
		return err
	case b.refused > 0:
		return exit.With(exit.Refused, nil)
	}
	return nil
}

// sendAll sends all requests. It stops if a request gets no response, because its sends may have
// been accepted. It also stops at a temporary refusal, because the next request would be refused
// too.
func (b *sender) sendAll(ctx context.Context, lines *batchfile.Reader, share func() terminal.Counts) error {
	for {
		next, err := lines.Next()
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("--batch: %w; %s", exit.ErrInterrupted, b.sentText())
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("--batch: %w; %s", err, b.sentText())
		}
		if err := b.send(ctx, next); err != nil {
			return err
		}
		if t := share(); t.Total >= 0 { // the size of a stream is not known
			b.bar.Show(t, time.Now())
		}
	}
}

// sentText returns how much of the file was sent, for an error.
func (b *sender) sentText() string {
	if b.last == nil {
		return "nothing was sent"
	}
	return fmt.Sprintf("everything up to %s was sent", b.last)
}

// send makes a request for some sends and reports the results. If the request is too large,
// each half gets its own: a proxy in front of the server may have a lower limit. A single
// send that is too large is reported as refused.
func (b *sender) send(ctx context.Context, sends []batchfile.Send) error {
	results, err := b.request(ctx, sends)
	switch {
	case errors.Is(err, client.ErrTooLarge) && len(sends) > 1:
		half := len(sends) / 2
		if err := b.send(ctx, sends[:half]); err != nil {
			return err
		}
		return b.send(ctx, sends[half:])
	case err != nil:
		explained := b.c.Explain(err)
		doubt := ""
		failed, _ := errors.AsType[*net.OpError](err)
		if _, responded := errors.AsType[*client.Error](err); !responded && (failed == nil || failed.Op != "dial") {
			doubt = ", and these lines may or may not have been accepted"
		}
		return exit.With(exit.StatusOf(explained), fmt.Errorf("%s: %w; %s%s", spanText(sends), explained, b.sentText(), doubt))
	case len(results) != len(sends):
		return exit.With(exit.Failed, fmt.Errorf("%s: %d results for %d %s", spanText(sends), len(results), len(sends), b.api.Noun()))
	}
	for i, r := range results {
		if e, ok := errors.AsType[*client.Error](r.Err); ok && e.Status == http.StatusBadRequest && sends[i].Syntax != nil {
			e.Detail = sends[i].Syntax.Error() // the server does not know the line
			r = b.api.Refusal(e)
		}
		if err := b.report(sends[i].Position, r); err != nil {
			return err
		}
	}
	b.last = &sends[len(sends)-1].Position
	return resumeError(b.api.Noun(), sends, results)
}

// spanText names the sends of a request.
func spanText(sends []batchfile.Send) string {
	first, unit := sends[0].Number()
	last, _ := sends[len(sends)-1].Number()
	return fmt.Sprintf("%ss %d to %d", unit, first, last)
}

// request submits the sends and returns a result for each.
func (b *sender) request(ctx context.Context, sends []batchfile.Send) ([]Result, error) {
	if r := sends[0].Refusal; r != nil { // a locally refused send is always alone
		return []Result{b.api.Refusal(r)}, nil
	}
	results, err := b.api.Submit(ctx, sends)
	if e, ok := errors.AsType[*client.Error](err); ok && len(sends) == 1 && errors.Is(e, client.ErrTooLarge) {
		return []Result{b.api.Refusal(e)}, nil
	}
	return results, err
}

// report counts and prints one result: as JSON, or as the id or refusal with any warnings.
func (b *sender) report(at batchfile.Position, r Result) error {
	switch {
	case r.Err != nil:
		b.refused++
	case r.Duplicate:
		b.repeated++
	default:
		b.accepted++
	}
	if b.c.JSON {
		return terminal.PrintJSONLine(b.sh.Out, Outcome{at.Line, at.Item, r.JSON})
	}
	for _, w := range r.Warnings {
		b.notice(&b.warnings, at, "warning: "+w)
	}
	if r.Err != nil {
		b.notice(&b.reasons, at, refusalText(r.Err))
		return nil
	}
	_, err := fmt.Fprintln(b.sh.Out, r.ID)
	return err
}

// notice prints a notice where the progress bar was.
func (b *sender) notice(n *notices, at batchfile.Position, text string) {
	var line bytes.Buffer
	if n.print(&line, at, text) {
		b.bar.End()
		b.sh.Err.Write(line.Bytes())
	}
}

// batchIndex matches the name of a send in the API's errors: its index in the request, which
// is not its place in the file.
var batchIndex = regexp.MustCompile(`batch\[\d+\]`)

// refusalText returns why a send was refused, without its status.
func refusalText(err error) string {
	text := err.Error()
	if e, ok := errors.AsType[*client.Error](err); ok {
		text = e.Message
		if e.Detail != "" {
			text += ": " + e.Detail
		}
	}
	return batchIndex.ReplaceAllLiteralString(text, "line")
}

// A countingReader counts the bytes that were read.
type countingReader struct {
	r io.Reader
	n int64
}

// Read implements io.Reader.
func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}
