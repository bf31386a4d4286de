package terminal

import (
	"io"
	"strings"
	"testing"
)

func TestInterruptibleReaderReturnsAllData(t *testing.T) {
	got, err := io.ReadAll(Interruptible(t.Context(), strings.NewReader(strings.Repeat("text ", 10_000))))
	if err != nil || string(got) != strings.Repeat("text ", 10_000) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}
