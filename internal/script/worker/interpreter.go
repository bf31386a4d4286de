package worker

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"modernc.org/quickjs"
	"modernc.org/quickjs/intl"

	"github.com/harepost/harepost/internal/script"
)

//go:embed harness.js
var harness string

// An interpreter runs the script of one endpoint.
type interpreter struct {
	vm   *quickjs.VM
	code string

	loaded bool
	call   quickjs.Value // see harness.js
	module quickjs.Value // a function that evaluates the code, and returns its handler
}

func newInterpreter(code string, memoryBytes int) (*interpreter, error) {
	vm, err := quickjs.NewVM()
	if err != nil {
		return nil, err
	}
	in := &interpreter{vm: vm, code: code}
	if strings.Contains(code, "Intl") || strings.Contains(code, "toLocale") { // it doubles the cost of a new interpreter
		err = intl.Register(vm, intl.TimeZone("UTC"))
	}
	if err == nil {
		in.call, err = vm.EvalValue(harness+"\nharness(globalThis)", quickjs.EvalGlobal)
	}
	if err != nil {
		return nil, errors.Join(err, vm.Close())
	}
	vm.SetMemoryLimit(uintptr(memoryBytes))
	return in, nil
}

func (in *interpreter) close() {
	if in.call.Free(); in.loaded {
		in.module.Free()
	}
	_ = in.vm.Close() // it only frees memory
}

// load compiles the code as the body of a function, so that each job gets new top-level variables.
// The code begins in the first line, which keeps its line numbers.
func (in *interpreter) load() (err error) {
	if !in.loaded {
		in.module, err = in.vm.EvalValue("(function () {"+in.code+"\n;return typeof handler === 'function' ? handler : undefined })", quickjs.EvalGlobal)
		in.loaded = err == nil
	}
	return err
}

func (in *interpreter) run(job *script.Job) script.Reply {
	if err := in.load(); err != nil {
		return failed(err)
	}
	result, err := in.call.Call(quickjs.UndefinedValue, in.module, string(job.Webhook), string(job.Payload), job.Key == "")
	if err == nil {
		_, err = in.vm.ExecutePendingJobs()
	}
	if _, done := result.(string); !done && err == nil { // an async handler
		result, err = in.call.Call(quickjs.UndefinedValue)
	}
	if err != nil {
		return failed(err)
	}
	text, _ := result.(string)
	kind, text, _ := strings.Cut(text, "\n")
	head, body, _ := strings.Cut(text, "\n")
	switch { // before any copy, because the text may be as large as the script's memory
	case len(head) > maxHeadBytes:
		return threw("the URL and the headers have more than %d bytes", maxHeadBytes)
	case kind == "threw":
		return script.Reply{Status: statusOf(body), Head: []byte(head), Body: []byte(withLine(body))}
	case len(body) > script.MaxPayloadBytes:
		return threw("the new payload has %d bytes; the limit is %d", len(body), script.MaxPayloadBytes)
	}
	r := script.Reply{Status: script.Returned, Head: []byte(head), Body: []byte(body)}
	if kind == "same" || kind == "json" && isSameJSON(r.Body, job.Payload) {
		r.Status, r.Body = script.Unchanged, nil
	}
	return r
}

const maxHeadBytes = 64 << 10

func threw(format string, args ...any) script.Reply {
	return script.Reply{Status: script.Threw, Body: fmt.Appendf(nil, format, args...)}
}

// failed converts an exception that the harness could not catch.
func failed(err error) script.Reply {
	text := err.Error()
	if thrown, ok := errors.AsType[*quickjs.Error](err); ok && thrown.Name != "" {
		text = thrown.Name + ": " + thrown.Message + "\n" + thrown.Stack
	}
	return script.Reply{Status: statusOf(text), Body: []byte(withLine(text))}
}

// statusOf classifies an exception. Without memory for an error, QuickJS throws null.
func statusOf(exception string) script.Status {
	switch first, _, _ := strings.Cut(exception, "\n"); first {
	case "InternalError: out of memory", "null":
		return script.OutOfMemory
	case "InternalError: stack overflow":
		return script.OutOfStack
	}
	return script.Threw
}

var (
	stackFrame  = regexp.MustCompile(`\n\s+(at .*|at?$)`) // the last may be cut off
	lineOfFrame = regexp.MustCompile(`<eval>:(\d+)`)
)

// withLine replaces an exception's stack with the line in which it was thrown.
func withLine(exception string) string {
	exception = exception[:min(len(exception), 4<<10)]
	message := strings.TrimSpace(stackFrame.ReplaceAllString(exception, ""))
	if m := lineOfFrame.FindStringSubmatch(exception); m != nil {
		return message + " (line " + m[1] + ")"
	}
	return message
}

// isSameJSON reports whether two texts are the same value for JavaScript. The original is then sent,
// because a round trip changes integers above 2^53.
func isSameJSON(result, original []byte) bool {
	a, b := jsontext.Value(bytes.Clone(result)), jsontext.Value(bytes.Clone(original))
	return a.Canonicalize() == nil && b.Canonicalize() == nil && bytes.Equal(a, b)
}
