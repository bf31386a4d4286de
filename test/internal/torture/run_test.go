//go:build linux

package torture

import (
	"errors"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
)

// finishedRecord returns the text of a run in which a send and a message have not arrived.
func finishedRecord(t *testing.T, abort error, play func(*ledger)) string {
	t.Helper()
	r := &run{ledger: newLedger(), load: new(load), fanOut: new(fanOut), record: new(Record)}
	acknowledgeSend(r.ledger, "a")
	for i := range r.fanOut.ledgers {
		l := harness.NewLedger()
		number, _ := l.Begin()
		l.Acknowledge(number, "m", 0)
		r.fanOut.ledgers[i] = l
	}
	play(r.ledger)
	r.finish(abort)
	var text strings.Builder
	if err := r.record.Write(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestFinishedRunReportsLosses(t *testing.T) {
	text := finishedRecord(t, nil, func(*ledger) {})
	if !strings.Contains(text, "BROKEN: 1 acknowledged sends were lost") || !strings.Contains(text, "BROKEN: messages at endpoint 0") {
		t.Errorf("the record lacks the lost send or message:\n%s", text)
	}
}

func TestAbortedRunReportsAbortAndNoLosses(t *testing.T) {
	text := finishedRecord(t, errors.New("mount failed"), func(*ledger) {})
	if !strings.Contains(text, "ABORTED: mount failed") || !strings.Contains(text, "lost unknown") || strings.Contains(text, "BROKEN") {
		t.Errorf("want the abort and no broken promise:\n%s", text)
	}
}

func TestAbortedRunReportsWhatHasArrivedWrongly(t *testing.T) {
	text := finishedRecord(t, errors.New("mount failed"), func(l *ledger) {
		number, _ := l.begin()
		l.end(number, harness.Refused)
		deliver(l, number, "b", 1, 0)
		deliver(l, number, "c", 2, 0)
	})
	if !strings.Contains(text, "1 refused ones arrived") || !strings.Contains(text, "arrived under two ids") {
		t.Errorf("the record lacks the refused send or its second id:\n%s", text)
	}
}
