package commands

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

func TestAttemptsNameTheResentOne(t *testing.T) {
	var out strings.Builder
	d := client.Delivery{Attempts: []client.Attempt{{Attempt: 1}, {Attempt: 2, Timing: client.Timing{Resent: true}}}}
	printAttempts(&out, terminal.PainterFor(&out), "", d)
	if text := out.String(); strings.Count(text, "sent twice") != 1 || !strings.Contains(text, "attempt 2 was sent twice") {
		t.Error(text)
	}
}
