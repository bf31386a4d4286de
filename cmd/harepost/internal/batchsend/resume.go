package batchsend

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/batchfile"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

// resumeError returns an error if the server refused some sends temporarily. The error says where
// to resume, and lists earlier sends that must be repeated.
func resumeError(noun string, sends []batchfile.Send, results []Result) error {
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
	text := fmt.Sprintf("stopped: the server is temporarily refusing %s; resume after %s", noun, sends[len(sends)-1].Position)
	if tail < len(later) {
		text = fmt.Sprintf("stopped: the server is temporarily refusing %s; resume with %s", noun, sends[later[tail]].Position)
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
