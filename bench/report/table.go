package report

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// textWidth is the column at which text is wrapped.
const textWidth = 118

// A table is a list of columns for a terminal. All columns have the same number of cells.
type table struct {
	labels  []column // aligned left
	columns []column // aligned right
}

type column struct {
	title string
	cells []string
}

// write appends the table's lines to b.
func (t table) write(b *strings.Builder) {
	lines := make([]string, 1+len(t.labels[0].cells))
	for i, c := range slices.Concat(t.labels, t.columns) {
		cells, width := append([]string{c.title}, c.cells...), 0
		for _, text := range cells {
			width = max(width, utf8.RuneCountInString(text))
		}
		if i < len(t.labels) {
			width = -width
		}
		for row, text := range cells {
			lines[row] += fmt.Sprintf("  %*s", width, text)
		}
	}
	for _, line := range lines {
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
}

// wrapAll writes a paragraph in which each of texts has the same label.
func wrapAll(b *strings.Builder, label string, texts []string) {
	if len(texts) > 0 {
		b.WriteByte('\n')
	}
	for _, text := range texts {
		wrap(b, label, text)
	}
}

func spaces(n int) string { return strings.Repeat(" ", max(0, n)) }

// printable replaces control characters, since a report may come from an untrusted file.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r != '\n' && !unicode.IsPrint(r) {
			return utf8.RuneError
		}
		return r
	}, text)
}

// wrap writes a label and text, wrapped at textWidth with a hanging indent.
func wrap(b *strings.Builder, label, text string) {
	const labelWidth = 12
	line := label + spaces(labelWidth-utf8.RuneCountInString(label))
	empty := true
	for word := range strings.FieldsSeq(text) {
		if !empty && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > textWidth {
			b.WriteString(line + "\n")
			line, empty = spaces(labelWidth), true
		}
		if !empty {
			line += " "
		}
		line += word
		empty = false
	}
	b.WriteString(strings.TrimRight(line, " ") + "\n")
}
