package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/batchfile"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// A BatchOutcome is one line of send --batch --json.
type BatchOutcome struct {
	Line   int                `json:"line"`
	Item   int                `json:"item,omitempty"` // index in an array, from 1
	Result client.BatchResult `json:"result"`         // as in the response of POST /v1/send/batch
}

// A batchSender sends a file and counts the results.
type batchSender struct {
	sh       *terminal.Shell
	c        remote.Flags
	api      *client.Client
	bar      *terminal.Progress
	accepted int64
	repeated int64
	refused  int64
	reasons  notices // why sends were refused
	warnings notices
	last     *batchfile.Position // the last send with a result, or nil
}

// runBatch sends the file that --batch names.
func (c *SendCmd) runBatch(sh *terminal.Shell, api *client.Client) error {
	in := sh.Input()
	size := int64(-1)
	if c.Batch != "-" {
		f, err := os.Open(c.Batch)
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
	b := &batchSender{sh: sh, c: c.Flags, api: api, bar: terminal.NewProgress(sh.Err, "bytes sent", time.Now())}
	err := b.sendAll(sh.Ctx, batchfile.NewReader(read), func() terminal.Counts {
		return terminal.Counts{Total: size, Done: min(read.n, max(size, 0))}
	})
	b.bar.End()
	b.warnings.summarize(sh.Err)
	b.reasons.summarize(sh.Err)
	fmt.Fprintf(sh.Err, "accepted %s, duplicates %s, refused %s\n", terminal.CountText(b.accepted), terminal.CountText(b.repeated), terminal.CountText(b.refused))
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
func (b *batchSender) sendAll(ctx context.Context, lines *batchfile.Reader, share func() terminal.Counts) error {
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
func (b *batchSender) sentText() string {
	if b.last == nil {
		return "nothing was sent"
	}
	return fmt.Sprintf("everything up to %s was sent", b.last)
}

// send makes a request for some sends and reports the results. If the request is too large,
// each half gets its own: a proxy in front of the server may have a lower limit. A single
// send that is too large is reported as refused.
func (b *batchSender) send(ctx context.Context, sends []batchfile.Send) error {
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
		if _, responded := errors.AsType[*client.Error](err); !responded {
			doubt = ", and these lines may or may not have been accepted"
		}
		return exit.With(exit.StatusOf(explained), fmt.Errorf("%s: %w; %s%s", spanText(sends), explained, b.sentText(), doubt))
	case len(results) != len(sends):
		return exit.With(exit.Failed, fmt.Errorf("%s: %d results for %d sends", spanText(sends), len(results), len(sends)))
	}
	for i, r := range results {
		if e, ok := errors.AsType[*client.Error](r.Err); ok && e.Status == http.StatusBadRequest && sends[i].Syntax != nil {
			e.Detail = sends[i].Syntax.Error() // the server does not know the line
			explained, err := refusalResults(e, 1)
			if err != nil {
				return err
			}
			r = explained[0]
		}
		if err := b.report(sends[i].Position, r); err != nil {
			return err
		}
	}
	b.last = &sends[len(sends)-1].Position
	return resumeError(sends, results)
}

// resumeError returns an error if the server refused some sends temporarily. The error says where
// to resume, and lists earlier sends that must be repeated.
func resumeError(sends []batchfile.Send, results []client.BatchResult) error {
	var later []int // indexes of temporarily refused sends
	tail := 0       // later[tail:] come after the last accepted send
	var wait time.Duration
	for i, r := range results {
		switch {
		case r.Err == nil:
			tail = len(later)
		case isTemporary(r.Err):
			later, wait = append(later, i), max(wait, retryAfter(r.Err))
		}
	}
	if len(later) == 0 {
		return nil
	}
	text := fmt.Sprintf("stopped: the server is temporarily refusing sends; resume after %s", sends[len(sends)-1].Position)
	if tail < len(later) {
		text = fmt.Sprintf("stopped: the server is temporarily refusing sends; resume with %s", sends[later[tail]].Position)
	}
	if wait > 0 {
		text += fmt.Sprintf(" in %s", wait)
	}
	if tail > 0 {
		numbers := make([]int, tail)
		for i := range numbers {
			numbers[i], _ = sends[later[i]].Number()
		}
		text += "; refused before it: " + numbersText(numbers)
	}
	return exit.With(exit.Temporary, errors.New(text))
}

// numbersText joins ascending numbers, with ranges combined, up to a readable length.
func numbersText(numbers []int) string {
	const most = 20
	var spans []string
	for i := 0; i < len(numbers); {
		end := i + 1
		for end < len(numbers) && numbers[end] == numbers[end-1]+1 {
			end++
		}
		if len(spans) == most {
			return strings.Join(spans, ", ") + fmt.Sprintf(" and %d more, which --json lists", len(numbers)-i)
		}
		span := strconv.Itoa(numbers[i])
		if last := numbers[end-1]; last > numbers[i] {
			span += " to " + strconv.Itoa(last)
		}
		spans = append(spans, span)
		i = end
	}
	return strings.Join(spans, ", ")
}

// spanText names the sends of a request.
func spanText(sends []batchfile.Send) string {
	first, unit := sends[0].Number()
	last, _ := sends[len(sends)-1].Number()
	return fmt.Sprintf("%ss %d to %d", unit, first, last)
}

// request submits the sends and returns a result for each.
func (b *batchSender) request(ctx context.Context, sends []batchfile.Send) (results []client.BatchResult, err error) {
	if r := sends[0].Refusal; r != nil { // a locally refused send is always alone
		return refusalResults(r, 1)
	}
	spans := false
	var text []byte
	raw := make([]json.RawMessage, len(sends))
	for i, s := range sends {
		text = append(text, s.Text...)
		raw[i], spans = s.Text, spans || s.MultiLine
	}
	if spans {
		results, err = b.api.SendRaw(ctx, raw)
	} else {
		results, err = b.api.SendLines(ctx, text)
	}
	if e, ok := errors.AsType[*client.Error](err); ok && len(sends) == 1 && errors.Is(e, client.ErrTooLarge) {
		return refusalResults(e, 1)
	}
	if e, ok := errors.AsType[*client.Error](err); ok && refusesWholeBatch(e) {
		e.Detail = "this send was not accepted"
		return refusalResults(e, len(sends))
	}
	return results, err
}

// refusesWholeBatch reports whether e is a 503 after which no send is in doubt.
func refusesWholeBatch(e *client.Error) bool {
	return e.Status == http.StatusServiceUnavailable && (e.Message == "overloaded" || e.Message == "shutting down")
}

// refusalResults returns e as the result of n sends, so that they are reported and
// resumed like sends that were refused one by one.
func refusalResults(e *client.Error, n int) ([]client.BatchResult, error) {
	fields := map[string]any{"error": e.Message, "detail": e.Detail, "status": e.Status}
	if e.Status == http.StatusServiceUnavailable {
		fields["retry_after"] = int64(e.RetryAfter / time.Second)
	}
	// Decoding gives the result the JSON text that --json prints.
	text, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	var result client.BatchResult
	if err := json.Unmarshal(text, &result); err != nil {
		return nil, err
	}
	return slices.Repeat([]client.BatchResult{result}, n), nil
}

// report counts and prints one result: as JSON, or as the id or refusal with any warnings.
func (b *batchSender) report(at batchfile.Position, r client.BatchResult) error {
	switch {
	case r.Err != nil:
		b.refused++
	case r.Receipt.Duplicate:
		b.repeated++
	default:
		b.accepted++
	}
	if b.c.JSON {
		return terminal.PrintJSONLine(b.sh.Out, BatchOutcome{at.Line, at.Item, r})
	}
	for _, w := range r.Receipt.Warnings {
		b.notice(&b.warnings, at, "warning: "+w)
	}
	if r.Err != nil {
		b.notice(&b.reasons, at, refusalText(r.Err))
		return nil
	}
	_, err := fmt.Fprintln(b.sh.Out, r.Receipt.QueueID)
	return err
}

// notice prints a notice where the progress bar was.
func (b *batchSender) notice(n *notices, at batchfile.Position, text string) {
	var line bytes.Buffer
	if n.print(&line, at, text) {
		b.bar.End()
		b.sh.Err.Write(line.Bytes())
	}
}

// isTemporary reports whether the server may accept the send later.
func isTemporary(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && (e.Temporary() || e.RetryAfter > 0)
}

// retryAfter returns the Retry-After of err, or 0.
func retryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return e.RetryAfter
	}
	return 0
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
