package terminal

import (
	"strings"
	"testing"
)

func TestNoColourWithoutATerminal(t *testing.T) {
	var out strings.Builder
	p := PainterFor(&out)
	if got := p.Red("a") + p.Bold("b") + p.Status("delivered"); got != "abdelivered" {
		t.Errorf("%q", got)
	}
}
