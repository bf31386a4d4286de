package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
)

//go:embed page.html.tmpl
var pageText string

// page escapes all text from a report, including the text in plots.
var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"place": func(v float64) string { return fmt.Sprintf("%.1f", v) },
}).Parse(pageText))

// pageData is the input of the template.
type pageData struct {
	Title    string
	Summary  []card
	Systems  []fact
	Command  string
	Facts    []fact
	Warnings []string
	Findings []card
	Sections []section
	Sheets   []sheet
	FewLoads bool // show the tables expanded
	Notes    []string
	Remarks  []string
}

// A card is a headline figure at the top of the page.
type card struct{ Name, Value, Detail string }

// WriteHTML writes the report as a self-contained page without scripts.
func (r *Report) WriteHTML(w io.Writer) error {
	data := pageData{
		Systems:  r.explainSystems(),
		Facts:    r.facts(),
		Warnings: r.Warnings(),
		Findings: r.cards(),
		Sections: r.sections(),
		Sheets:   r.sheets(),
		FewLoads: len(r.loads()) < manyLoads,
		Notes:    slices.Concat(r.intervals(), r.Notes, r.diskNotes()),
		Remarks:  r.remarks(),
	}
	data.Title, data.Summary = r.summary()
	if len(r.Command) > 0 {
		data.Command = commandLine(r.Command)
	}
	var b strings.Builder
	if err := page.Execute(&b, data); err != nil {
		return fmt.Errorf("report: render the page: %w", err)
	}
	if _, err := io.WriteString(w, printable(b.String())); err != nil {
		return fmt.Errorf("report: write as HTML: %w", err)
	}
	return nil
}

// cards returns the findings and, if there are few loads, the headline ratios.
func (r *Report) cards() []card {
	var cards []card
	for _, f := range r.Findings {
		cards = append(cards, card{displayName(f.Name), quantity(f.Value, f.Unit), f.Interval.suffix()})
	}
	loads := r.loads()
	if len(loads) >= manyLoads {
		return cards
	}
	for _, ratio := range r.Ratios() {
		if !ratio.headline() {
			continue
		}
		title := ratio.Metric
		for _, m := range r.measures() {
			if m.Name == ratio.Metric {
				title = m.Title
			}
		}
		name := fmt.Sprintf("%s, %s / %s", title, ratio.System, ratio.Against)
		if len(loads) > 1 {
			name += ", " + ratio.Load.String()
		}
		s := scale{Factor: 1}
		spread := ""
		if ratio.Ratio.Rounds > 1 {
			spread = s.text(ratio.Ratio.Min) + " to " + s.text(ratio.Ratio.Max)
		}
		cards = append(cards, card{name, s.text(ratio.Ratio.Median), spread})
	}
	return cards
}

// headline reports whether r compares delivery rate or CPU with a forwarder or another build.
func (r Ratio) headline() bool {
	toForwarder := (r.Against == LogOnly || r.Against == Forwarder) && r.System != Against && r.System != LogOnly
	return (r.Metric == DeliveredRate || r.Metric == CPU) && (r.Against == Against || toForwarder)
}

// sheets returns one table per load, with a row for each measure.
func (r *Report) sheets() []sheet {
	var sheets []sheet
	measures, loads, of := r.measures(), r.loads(), r.rows()
	for _, load := range loads {
		rows := of[load]
		if len(loads) >= manyLoads {
			rows = slices.DeleteFunc(rows, row.minor)
		}
		t := sheet{Caption: fmt.Sprintf("%s; %s", load, caption(rows)), Heads: []string{""}}
		for _, row := range rows {
			t.Heads = append(t.Heads, row.label)
		}
		for _, m := range measures {
			if c, ok := measureColumn(m, rows, false); ok {
				t.Rows = append(t.Rows, append([]string{c.title}, c.cells...))
			}
		}
		sheets = append(sheets, t)
	}
	return sheets
}
