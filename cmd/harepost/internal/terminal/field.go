package terminal

import "fmt"

// PrintTitle prints the first line of an object.
func PrintTitle(sh *Shell, id, text string) {
	p := PainterFor(sh.Out)
	fmt.Fprintf(sh.Out, "%s  %s\n", p.Bold(id), p.Status(text))
}

// PrintField prints one field of an object, unless it is empty.
func PrintField(sh *Shell, label, value string) {
	if value != "" {
		label = PainterFor(sh.Out).Dim(fmt.Sprintf("%-12s", label))
		fmt.Fprintf(sh.Out, "  %s  %s\n", label, Printable(value))
	}
}
