package script

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"testing"
)

func TestOnlyTheCallThatEndsAChildIsBlamed(t *testing.T) {
	first := (&Reply{Status: Unchanged}).Append(nil)
	for replies, want := range map[string][]error{
		string(first): {nil, errCrashed, errNotRun},
		string((&Reply{Status: Killed}).Append(first)): {nil, nil, errNotRun},
	} {
		c := &child{in: io.Discard, margin: hardDeadline, out: bufio.NewReader(bytes.NewBufferString(replies))}
		var got []error
		usable := c.run([]*call{{job: &Job{}}, {job: &Job{}}, {job: &Job{}}}, func(ended *call) { got = append(got, ended.err) })
		if usable || !slices.Equal(got, want) {
			t.Errorf("got %v, want %v; usable: %t", got, want, usable)
		}
	}
}
