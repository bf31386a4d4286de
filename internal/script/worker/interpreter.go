package worker

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"modernc.org/libquickjs"
	"modernc.org/quickjs"

	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/internal/script/worker/globals"
)

//go:embed harness.js
var harness string

// An interpreter runs all scripts with the same extras. Its heap must be restored after each job.
type interpreter struct {
	vm   *quickjs.VM
	heap heap
	call quickjs.Value // see harness.js

	// These belong to the present job.
	warnings globals.Warnings
	texts    func() map[string]string // see numbers.texts
}

// firstCollectionBytes is above the size of a new heap, or each job would begin with a collection.
const firstCollectionBytes = 3 << 19

func newInterpreter(extras globals.Set) (_ *interpreter, err error) {
	in := new(interpreter)
	in.heap.adopt(func() { in.vm, err = quickjs.NewVM() })
	if err != nil {
		return nil, err
	}
	// Only the script has line numbers, so no exception names a line of the server's JavaScript.
	libquickjs.XJS_SetStripInfo(in.heap.tls, in.heap.runtime, libquickjs.MJS_STRIP_DEBUG)
	// The state of QuickJS's own generator is in the heap, so every job would get the same numbers.
	random := func([]any) (any, error) { return rand.Float64(), nil }
	if err := errors.Join(in.vm.RegisterHostFunc("random", random), in.vm.RegisterHostFunc("exactText", in.exactText), extras.Install(in.vm, &in.warnings)); err != nil {
		return nil, err
	}
	if in.call, err = in.vm.EvalValue(harness+"\nharness(globalThis)", quickjs.EvalGlobal); err != nil {
		return nil, err
	}
	libquickjs.XJS_SetStripInfo(in.heap.tls, in.heap.runtime, 0)
	in.vm.SetGCThreshold(firstCollectionBytes)
	in.heap.save()
	return in, nil
}

// exactText returns its argument with the digits of large integers. It leaves one whose digits are the
// text of another, because run would then replace them a second time.
func (in *interpreter) exactText(args []any) (any, error) {
	text, _ := args[0].(string)
	texts := in.texts()
	return string(appendReplaced(nil, []byte(text), func(rounded []byte) (digits string, ok bool) {
		digits, ok = texts[string(rounded)]
		return digits, ok && texts[digits] == ""
	})), nil
}

// load returns a function that evaluates the code and returns its handler. It compiles the code into p
// unless p has it. The code begins in the first line, which keeps its line numbers.
func (in *interpreter) load(code string, p *program) (module quickjs.Value, err error) {
	if p.bytecode == nil {
		if p.bytecode, err = in.vm.Compile("(function () {"+code+"\n;return typeof handler === 'function' ? handler : undefined })", quickjs.EvalGlobal); err != nil {
			return module, err
		}
	}
	return in.vm.EvalBytecodeValue(p.bytecode)
}

func (in *interpreter) run(job *script.Task, p *program) script.Reply {
	in.vm.SetMemoryLimit(uintptr(job.MemoryBytes))
	in.warnings = nil
	module, err := in.load(job.Code, p)
	if err != nil {
		return failed(err, job.Code)
	}
	original := bytes.TrimPrefix(job.Payload, []byte("\ufeff"))
	n := readNumbers(job.Code, job.Webhook, original)
	in.texts = sync.OnceValue(n.texts)
	defer func() { in.texts = nil }() // it holds the payload
	webhook, source := n.forScript(job.Webhook), n.forScript(original)
	if webhook == nil {
		webhook = job.Webhook
	}
	if source == nil && len(original) < len(job.Payload) {
		source = original
	}
	result, err := in.call.Call(quickjs.UndefinedValue, module, string(webhook), string(job.Payload), string(source), job.Key == "", n.hasExotic, len(n.large) > 0)
	if err == nil {
		_, err = in.vm.ExecutePendingJobs()
	}
	if _, done := result.(string); !done && err == nil { // an async handler
		result, err = in.call.Call(quickjs.UndefinedValue)
	}
	if err != nil {
		return failed(err, job.Code)
	}
	text, _ := result.(string)
	kind, text, _ := strings.Cut(text, "\n")
	kind, lackedFields := strings.CutSuffix(kind, "?")
	head, body, _ := strings.Cut(text, "\n")
	switch { // before any copy, because the text may be as large as the script's memory
	case len(head) > maxHeadBytes:
		return invalid("the URL and the headers have more than %d bytes", maxHeadBytes)
	case kind == "invalid":
		return script.Reply{Status: script.Invalid, Head: []byte(head), Body: []byte(body)}
	case kind == "threw":
		r := exception(body, job.Code)
		r.Head = []byte(head)
		return r
	case len(body) > script.MaxPayloadBytes:
		return tooLarge(len(body))
	}
	if lackedFields {
		in.warnings = append(in.warnings, "the script uses the fields of a payload that it cannot read as JSON, so they are all missing: read transformationsParams.rawPayload")
	}
	if n.isInVariable() {
		in.warnings = append(in.warnings, "a variable has the digits of a large integer, whose text is rounded in the script: compare the two as numbers, with ==")
	}
	texts := in.texts()
	r := script.Reply{Status: script.Returned, Head: appendText(nil, []byte(head), texts), Warnings: []byte(strings.Join(in.warnings, "\n"))}
	if kind == "raw" {
		r.Body = appendText(nil, []byte(body), texts)
	} else if kind != "same" {
		r.Body = n.restore([]byte(body), texts)
	}
	switch {
	case kind == "same", kind == "read" && fingerprint(r.Body) == fingerprint(original), kind == "json" && bytes.Equal(r.Body, job.Payload):
		r.Status, r.Body = script.Unchanged, nil
	case len(r.Body) > script.MaxPayloadBytes:
		return tooLarge(len(r.Body))
	}
	return r
}

const maxHeadBytes = 64 << 10

func threw(format string, args ...any) script.Reply {
	return script.Reply{Status: script.Threw, Body: fmt.Appendf(nil, format, args...)}
}

func invalid(format string, args ...any) script.Reply {
	return script.Reply{Status: script.Invalid, Body: fmt.Appendf(nil, format, args...)}
}

func tooLarge(bytes int) script.Reply {
	return invalid("the new payload has %d bytes; the limit is %d", bytes, script.MaxPayloadBytes)
}

// failed converts an exception that the harness could not catch.
func failed(err error, code string) script.Reply {
	if thrown, ok := errors.AsType[*quickjs.Error](err); ok && thrown.Name != "" {
		return exception(thrown.Name+": "+thrown.Message+"\n"+thrown.Stack, code)
	}
	return exception(err.Error(), code)
}

var (
	stackFrame  = regexp.MustCompile(`\n\s+(at .*|at?$)`) // the last may be cut off
	lineOfFrame = regexp.MustCompile(`<eval>:(\d+)`)
)

// exception returns the reply for an exception, whose stack it replaces with the line that threw it.
func exception(text, code string) script.Reply {
	if strings.HasPrefix(text, "InternalError: stack overflow\n") {
		return script.Reply{Status: script.OutOfStack}
	}
	text = text[:min(len(text), 4<<10)]
	message := strings.TrimSpace(stackFrame.ReplaceAllString(text, ""))
	m := lineOfFrame.FindStringSubmatch(text)
	if m == nil {
		return threw("%s", message)
	}
	line, _ := strconv.Atoi(m[1])
	return threw("%s (line %d)", message, min(line, strings.Count(code, "\n")+1)) // a missing bracket shows only after the code
}
