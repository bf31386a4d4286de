package qstash

import (
	"bytes"
	"strings"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/nearest"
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
	meant := nearest.Mistyped(string(option), known)
	if len(meant) == 0 && string(option) == "Retry" {
		meant = []string{"Retries"}
	}
	if len(meant) == 0 {
		return nil
	}
	return problem.Refused("header "+problem.Quote(header), "it is unknown; did you mean "+string(header[:len(header)-len(option)])+meant[0]+"?")
}
