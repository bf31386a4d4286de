package qstash

import (
	"bytes"
	"strings"

	"github.com/harepost/harepost/api/internal/problem"
)

// The ends of the headers that a message and a callback can have.
var (
	messageOptions = strings.Fields("Method Timeout Retries Retry-Delay Delay Not-Before Label Deduplication-Id Content-Based-Deduplication " +
		"Flow-Control-Key Flow-Control-Value Redact-Fields Callback Failure-Callback")
	callbackOptions = strings.Fields("-Method -Timeout -Retries -Retry-Delay -Delay")
)

// checkSpelling refuses an unknown header whose end, option, is nearly one of known: its sender
// would rely on it. It allows all others, because later libraries may add some, and a receiver may
// publish with the headers that it got.
func checkSpelling(header, option []byte, known []string) error {
	if bytes.HasPrefix(option, []byte("Telemetry-")) || string(option) == "Retried" {
		return nil
	}
	for _, name := range known {
		if isNear(string(option), name, 2) || len(option) >= len("Retry") && strings.HasPrefix(name, string(option)) {
			meant := string(header[:len(header)-len(option)]) + name
			return problem.Refused("header "+problem.Quote(header), "it is unknown; did you mean "+meant+"?")
		}
	}
	return nil
}

// isNear reports whether at most edits insertions, deletions and replacements turn a into b.
func isNear(a, b string, edits int) bool {
	for a != "" && b != "" && a[0]|0x20 == b[0]|0x20 { // in any case
		a, b = a[1:], b[1:]
	}
	if a == "" || b == "" {
		return len(a)+len(b) <= edits
	}
	return edits > 0 && (isNear(a[1:], b, edits-1) || isNear(a, b[1:], edits-1) || isNear(a[1:], b[1:], edits-1))
}
