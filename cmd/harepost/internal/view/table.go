package view

import (
	"slices"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// WithColumn returns the view with or without one of its columns.
func (v View[T]) WithColumn(column string, isShown bool) View[T] {
	if !isShown {
		v.omitted = append(slices.Clip(v.omitted), column)
	}
	return v
}

// Table returns a table of items.
func (v View[T]) Table(p terminal.Painter, items []T) *terminal.Table {
	v = v.fitTo(items)
	t := terminal.NewTable(withoutOmitted(v, v.Columns)...)
	t.Optional, t.MinWidths = v.Optional, v.MinWidths
	v.addRows(t, p, items)
	return t
}

// fitTo returns the view without the columns of OnlyIf that no item has.
func (v View[T]) fitTo(items []T) View[T] {
	for column, has := range v.OnlyIf {
		v = v.WithColumn(column, slices.ContainsFunc(items, has))
	}
	return v
}

func (v View[T]) addRows(t *terminal.Table, p terminal.Painter, items []T) {
	for _, item := range items {
		t.Add(withoutOmitted(v, v.Row(p, item))...)
		if v.Below != nil {
			v.addRows(t, p, v.Below(item))
		}
	}
}

// withoutOmitted returns the names or cells of the columns that are shown.
func withoutOmitted[T, E any](v View[T], all []E) (shown []E) {
	for i, column := range v.Columns {
		if !slices.Contains(v.omitted, column) {
			shown = append(shown, all[i])
		}
	}
	return shown
}

// PrintTable prints items as text.
func (v View[T]) PrintTable(sh *terminal.Shell, items []T) { v.Printer(sh).Print(items) }

// A Printer prints one table in parts, as its items arrive.
type Printer[T any] struct {
	view  View[T]
	sh    *terminal.Shell
	table *terminal.Table // the last part; nil before the first
}

// Printer returns a printer for standard output.
func (v View[T]) Printer(sh *terminal.Shell) *Printer[T] { return &Printer[T]{view: v, sh: sh} }

// Print prints the rows of items, and the first time the table's head.
func (p *Printer[T]) Print(items []T) {
	painter := terminal.PainterFor(p.sh.Out)
	switch {
	case p.view.Columns == nil:
		for _, item := range items {
			p.view.Text(p.sh, item)
		}
		return
	case p.table == nil:
		p.view = p.view.fitTo(items)
		p.table = p.view.Table(painter, items)
	default:
		p.table = p.table.Next()
		p.view.addRows(p.table, painter, items)
	}
	p.table.Write(p.sh.Out, painter, "")
}
