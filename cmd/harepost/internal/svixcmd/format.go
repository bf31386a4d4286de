package svixcmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// cell returns a cell that shows "-" for an empty text.
func cell(text string) terminal.Cell { return terminal.Plain(cmp.Or(text, "-")) }

func timeCell(t time.Time) terminal.Cell { return terminal.Plain(terminal.TimeText(&t)) }

// printTitle prints the first line of an object.
func printTitle(sh *terminal.Shell, id, text string) {
	p := terminal.PainterFor(sh.Out)
	fmt.Fprintf(sh.Out, "%s  %s\n", p.Bold(id), p.Status(text))
}

// printField prints one field of an object, unless it is empty.
func printField(sh *terminal.Shell, label, value string) {
	if value != "" {
		label = terminal.PainterFor(sh.Out).Dim(fmt.Sprintf("%-12s", label))
		fmt.Fprintf(sh.Out, "  %s  %s\n", label, terminal.Printable(value))
	}
}

func printMetadata(sh *terminal.Shell, metadata map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(metadata)) {
		printField(sh, "metadata", key+"="+metadata[key])
	}
}

// filterText formats an endpoint's event types or channels.
func filterText(list []string) string { return cmp.Or(strings.Join(list, ","), "all") }
