package terminal

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// A Cell is one field of a table: its text and how to paint it.
type Cell struct {
	text  string
	paint func(string) string
}

// Plain returns an uncoloured cell.
func Plain(text string) Cell { return Cell{text: text} }

// Cells returns a row of uncoloured cells.
func Cells(texts ...string) []Cell {
	cells := make([]Cell, len(texts))
	for i, text := range texts {
		cells[i] = Plain(text)
	}
	return cells
}

// Painted returns a cell whose text is coloured by paint.
func Painted(text string, paint func(string) string) Cell { return Cell{text, paint} }

// A Table prints aligned columns. On a narrow terminal it hides optional columns and then truncates
// long ones.
//
// text/tabwriter is not used because it counts colour codes as width, cannot hide columns, and
// cannot keep widths across the pages of a streamed list.
type Table struct {
	head       []string
	rows       [][]Cell
	MinWidths  []int    // optional minimum width of each column
	headless   bool     // omit the header row
	Optional   []string // columns that may be hidden, least important first
	hidden     []string // columns currently hidden
	NoTruncate bool     // never truncate, because users copy the cells
}

// Next returns an empty table that continues t, with columns at least as wide.
func (t *Table) Next() *Table {
	return &Table{head: t.head, MinWidths: t.widths(), headless: true, hidden: t.hidden}
}

// NewTable returns an empty table with the given column names.
func NewTable(head ...string) *Table { return &Table{head: head} }

// Add appends a row.
func (t *Table) Add(cells ...Cell) {
	for i := range cells {
		cells[i].text = Printable(cells[i].text)
	}
	t.rows = append(t.rows, cells)
}

// widths returns the width of each column, also of those that are left out.
func (t *Table) widths() []int {
	w := make([]int, len(t.head))
	for i, h := range t.head {
		w[i] = utf8.RuneCountInString(h)
		if i < len(t.MinWidths) {
			w[i] = max(w[i], t.MinWidths[i])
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
// lines wrap. If hiding is not enough, other columns are truncated, but to no less than
// minOtherColumn, which keeps every id whole.
const (
	preferredLastColumn = 28
	minLastColumn       = 12
	minOtherColumn      = 40
)

// lastWidth returns how wide the last column may be in lines of width characters.
func (t *Table) lastWidth(width int) int {
	widths := t.widths()
	for i, w := range widths[:len(widths)-1] {
		if !slices.Contains(t.hidden, t.head[i]) {
			width -= w + 2
		}
	}
	return width
}

// fit hides and truncates columns so that lines have at most width characters. 0 means no limit.
func (t *Table) fit(width int) {
	if width == 0 || len(t.head) == 0 {
		return
	}
	last := len(t.head) - 1
	for _, column := range t.Optional {
		if t.lastWidth(width) >= min(t.widths()[last], preferredLastColumn) {
			break
		}
		t.hidden = append(t.hidden, column)
	}
	for i := last - 1; i >= 0; i-- {
		widths := t.widths()
		if lacking := min(widths[last], preferredLastColumn) - t.lastWidth(width); lacking > 0 && !slices.Contains(t.hidden, t.head[i]) {
			t.truncate(i, max(widths[i]-lacking, minOtherColumn))
		}
	}
	t.truncate(last, max(t.lastWidth(width), minLastColumn))
}

func (t *Table) truncate(column, width int) {
	for _, row := range t.rows {
		if column < len(row) && utf8.RuneCountInString(row[column].text) > width {
			row[column].text = string([]rune(row[column].text)[:width-1]) + "…"
		}
	}
}

// Write prints the table, indenting each line. An empty table prints only its header.
func (t *Table) Write(w io.Writer, p Painter, indent string) {
	t.WriteWithin(Width(w), w, p, indent)
}

// WriteWithin is like Write with an explicit line width. 0 means no limit.
func (t *Table) WriteWithin(width int, w io.Writer, p Painter, indent string) {
	if width > 0 && !t.NoTruncate {
		t.fit(max(width-len(indent), 1))
	}
	widths := t.widths()
	rows := t.rows
	if !t.headless {
		head := make([]Cell, len(t.head))
		for i, h := range t.head {
			head[i] = Painted(h, p.Dim)
		}
		rows = append([][]Cell{head}, rows...)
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
