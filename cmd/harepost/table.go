package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// A cell is one field of a table: its text and how to paint it.
type cell struct {
	text  string
	paint func(string) string
}

// plain returns an uncoloured cell.
func plain(text string) cell { return cell{text: text} }

// painted returns a cell whose text is coloured by paint.
func painted(text string, paint func(string) string) cell { return cell{text, paint} }

// A table prints aligned columns. On a narrow terminal it hides optional columns and then truncates
// the last one.
//
// text/tabwriter is not used because it counts colour codes as width, cannot hide columns, and
// cannot keep widths across the pages of a streamed list.
type table struct {
	head       []string
	rows       [][]cell
	minWidths  []int    // optional minimum width of each column
	headless   bool     // omit the header row
	optional   []string // columns that may be hidden, least important first
	hidden     []string // columns currently hidden
	noTruncate bool     // never truncate, because users copy the cells
}

// next returns an empty table that continues t, with columns at least as wide.
func (t *table) next() *table {
	return &table{head: t.head, minWidths: t.widths(), headless: true, hidden: t.hidden}
}

// newTable returns an empty table with the given column names.
func newTable(head ...string) *table { return &table{head: head} }

// add appends a row.
func (t *table) add(cells ...cell) {
	for i := range cells {
		cells[i].text = printable(cells[i].text)
	}
	t.rows = append(t.rows, cells)
}

// widths returns the width of each column, also of those that are left out.
func (t *table) widths() []int {
	w := make([]int, len(t.head))
	for i, h := range t.head {
		w[i] = utf8.RuneCountInString(h)
		if i < len(t.minWidths) {
			w[i] = max(w[i], t.minWidths[i])
		}
	}
	for _, row := range t.rows {
		for i, c := range row {
			w[i] = max(w[i], utf8.RuneCountInString(c.text))
		}
	}
	return w
}

// The last column is the most important one, such as a target URL. Optional columns are hidden
// until it has preferredLastColumn characters. It is never truncated below minLastColumn, even if
// lines wrap.
const (
	preferredLastColumn = 28
	minLastColumn       = 12
)

// lastWidth returns how wide the last column may be in lines of width characters.
func (t *table) lastWidth(width int) int {
	widths := t.widths()
	for i, w := range widths[:len(widths)-1] {
		if !slices.Contains(t.hidden, t.head[i]) {
			width -= w + 2
		}
	}
	return width
}

// fit hides and truncates columns so that lines have at most width characters. 0 means no limit.
func (t *table) fit(width int) {
	if width == 0 || len(t.head) == 0 {
		return
	}
	last := len(t.head) - 1
	for _, column := range t.optional {
		if t.lastWidth(width) >= min(t.widths()[last], preferredLastColumn) {
			break
		}
		t.hidden = append(t.hidden, column)
	}
	available := max(t.lastWidth(width), minLastColumn)
	for _, row := range t.rows {
		if last < len(row) && utf8.RuneCountInString(row[last].text) > available {
			row[last].text = string([]rune(row[last].text)[:available-1]) + "…"
		}
	}
}

// write prints the table, indenting each line. An empty table prints only its header.
func (t *table) write(w io.Writer, p painter, indent string) {
	t.writeWithin(terminalWidth(w), w, p, indent)
}

// writeWithin is like Write with an explicit line width. 0 means no limit.
func (t *table) writeWithin(width int, w io.Writer, p painter, indent string) {
	if width > 0 && !t.noTruncate {
		t.fit(max(width-len(indent), 1))
	}
	widths := t.widths()
	rows := t.rows
	if !t.headless {
		head := make([]cell, len(t.head))
		for i, h := range t.head {
			head[i] = painted(h, p.dim)
		}
		rows = append([][]cell{head}, rows...)
	}
	for _, row := range rows {
		var line strings.Builder
		for i, c := range row {
			if slices.Contains(t.hidden, t.head[i]) {
				continue
			}
			text := c.text
			if c.paint != nil {
				text = c.paint(text)
			}
			line.WriteString(text)
			if i < len(row)-1 {
				line.WriteString(strings.Repeat(" ", widths[i]-utf8.RuneCountInString(c.text)+2))
			}
		}
		fmt.Fprintln(w, indent+strings.TrimRight(line.String(), " "))
	}
}
