// Package script runs the transformations of endpoints, which customers write in JavaScript.
//
// A JavaScript engine inside the server process could not be limited reliably, because some built-in
// functions never check a deadline. So a [Pool] sends each [Job] to a child process, which package
// worker implements, and kills a child that does not respond. Only package worker links the JavaScript
// engine. The drawback is a round trip through a pipe for each delivery attempt. Time limits count
// processor time and not elapsed time, so a script does not fail because the server is busy.
//
// The number and size of the children follow the server's memory budget; see [Plan].
//
// The caller's goroutine sends a job to a child and waits for the result, unless the caller of an
// earlier job includes the job in its batch. The pool has one timer for each idle child. For each
// child, it also has one goroutine that waits for the child to exit. Close ends the timers and the
// goroutines.
package script

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/internal/credential"
)

// The limits of a script. The limits on code and variables are checked when a script is stored.
const (
	MinCodeChars      = 10
	MaxCodeChars      = 51_200
	MaxVariablesBytes = 16 << 10 // as JSON
	MaxParamsBytes    = 64 << 10 // an attempt holds them without a claim on memory
	MaxPayloadBytes   = 4 << 20  // before and after the script

	baseTime, timePerMiB      = 100 * time.Millisecond, time.Second // of the processor
	baseMemory, memoryPerByte = 32 << 20, 32
)

// A Script is the transformation of an endpoint. It is not modified once it is stored.
type Script struct {
	Code      string
	Enabled   bool
	Variables map[string]string
	UpdatedAt time.Time

	CodeBy, VariablesBy credential.Party // who has last set each
}

// Author returns the party that has chosen the script's URLs. Either half can choose them.
func (s *Script) Author() credential.Party { return min(s.CodeBy, s.VariablesBy) }

// HasCompanysVariables reports whether the script has variables that no customer may learn.
func (s *Script) HasCompanysVariables() bool {
	return len(s.Variables) > 0 && s.VariablesBy == credential.Company
}

// A Job is one call of a script's handler.
type Job struct {
	// Owner names the customer, for fair turns. Key names the endpoint, whose jobs share a
	// standing. A job without a Key is a preview, and its calls of console.log are kept.
	Owner uint64
	Key   string

	Code string

	// Webhook is the handler's argument as JSON, without its payload. If it is empty, the job only
	// checks that the code defines a handler.
	Webhook []byte
	Payload []byte
}

func (j *Job) bytes() int { return len(j.Code) + len(j.Webhook) + len(j.Payload) }

// FitParams returns the transformationsParams to store and to give to scripts. Those above
// MaxParamsBytes become a note, which fails only a script that reads them. They are never refused,
// because a sender cannot know whether a customer has enabled a script.
func FitParams(params []byte) []byte {
	if len(params) <= MaxParamsBytes {
		return params
	}
	note := "{"
	if raw := `{"rawPayload":true,`; bytes.HasPrefix(params, []byte(raw)) {
		note = raw
	}
	return fmt.Appendf(nil, `%s"\u0000dropped":"the message's transformationsParams have %d bytes; a script can read at most %d"}`, note, len(params), MaxParamsBytes)
}

// A Result is what a handler has returned.
type Result struct {
	Method  string            `json:"method"`
	URL     string            `json:"url"`
	Headers map[string]string `json:"headers"`
	Cancel  bool              `json:"cancel"`
	Logs    []string          `json:"logs"`

	Converted bool `json:"converted"` // Body is JSON, and the job's payload is not

	// Warnings say what did not work as the script's author meant it, and what to do. Each is a short
	// sentence in the form of an error. Attempts store them unencrypted, and show them to every reader.
	Warnings []string `json:"-"`

	Body      []byte `json:"-"`
	Unchanged bool   `json:"-"` // the job's own payload is to be sent, and Body is nil

	// Queued is how long a quick job has taken beyond its processor time, which says nothing about its script.
	Queued time.Duration `json:"-"`
}

// A Failure is the fault of a script.
type Failure struct {
	Reason string // by this server, and without any data

	// Message comes from the script, and so may contain parts of the payload or of variables.
	Message string
	Logs    []string

	Overruns int // how many jobs in a row have exceeded a limit, including this one
}

func (f *Failure) Error() string {
	if f.Message == "" {
		return f.Reason
	}
	return f.Reason + ": " + f.Message
}

// Errors that are not the fault of a script.
var (
	ErrBusy     = errors.New("all processes for scripts are busy")
	ErrDisabled = errors.New("this server runs no scripts: ask its operator to raise --script-processes")
)

// A Status is how a job has ended in a child.
type Status byte

// The statuses.
const (
	Returned Status = iota
	Unchanged
	Invalid // the script or its result breaks a rule, which the body names without any data
	Threw
	OutOfTime
	OutOfMemory
	OutOfStack
	Full   // earlier jobs have left too little memory, so this one was not run; the child exits
	Killed // by its own watchdog, for OutOfTime; the child exits
)

func (s Status) failure(limits *Limits) *Failure {
	switch s {
	case OutOfMemory:
		return &Failure{Reason: fmt.Sprintf("the transformation needed more than %d MiB of memory", limits.MemoryBytes>>20)}
	case OutOfStack:
		return &Failure{Reason: "the transformation overflowed its stack: look for a function that calls itself without end"}
	}
	return &Failure{Reason: fmt.Sprintf("the transformation was stopped after %d ms", limits.Time.Milliseconds())}
}
