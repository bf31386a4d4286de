package report

import (
	"fmt"
	"slices"
	"strings"
)

// A row shows a group, or the ratios or differences between two groups.
type row struct {
	load   Load
	label  string
	rounds int
	values map[string]Range
	plain  bool // the values are ratios and have no unit
}

// minor reports whether short tables omit the row: it compares two baselines, or is a ratio to
// Direct, for which the difference is shown instead. Of the other build's ratios, they show only
// the one to the log-only forwarder.
func (r row) minor() bool {
	system, comparison, compared := strings.Cut(r.label, " ")
	return compared && (IsBaseline(system) || system == Against && comparison != "/ "+LogOnly) || strings.HasSuffix(r.label, " / "+Direct)
}

// rows returns the rows of each load: its groups, followed by their ratios.
func (r *Report) rows() map[Load][]row {
	rows, shown := map[Load][]row{}, map[cell]map[string]Range{}
	for _, g := range r.shownGroups() {
		shown[cell{g.System, g.Load}] = g.Values
		rows[g.Load] = append(rows[g.Load], row{g.Load, g.System, g.Rounds, g.Values, false})
	}
	measures := r.measures()
	for _, of := range r.Ratios() {
		if slices.ContainsFunc(measures, func(m measure) bool { return m.Name == of.Metric && m.latency != "" }) {
			// A median of the rounds would contradict the percentiles that the table shows.
			own, other := shown[cell{of.System, of.Load}][of.Metric].Median, shown[cell{of.Against, of.Load}][of.Metric].Median
			of.Ratio.Median = own / other
			if of.Added != nil {
				of.Added.Median = own - other
			}
		}
		ratio := row{load: of.Load, label: of.System + " / " + of.Against, plain: true}
		rows[of.Load] = addTo(rows[of.Load], ratio, of.Metric, of.Ratio)
		if of.Added != nil {
			added := row{load: of.Load, label: of.System + " - " + of.Against}
			rows[of.Load] = addTo(rows[of.Load], added, of.Metric, *of.Added)
		}
	}
	return rows
}

// addTo sets a value in the row with the label of to, appending that row if it is missing.
func addTo(rows []row, to row, name string, value Range) []row {
	at := slices.IndexFunc(rows, func(r row) bool { return r.label == to.label })
	if at < 0 {
		to.values = map[string]Range{}
		at, rows = len(rows), append(rows, to)
	}
	rows[at].values[name] = value
	return rows
}

// caption states how many rounds a table summarises.
func caption(rows []row) string {
	low, high := 0, 0
	for _, row := range rows {
		if row.rounds > 0 {
			high = max(high, row.rounds)
			if low == 0 || row.rounds < low {
				low = row.rounds
			}
		}
	}
	switch {
	case high == 1:
		return "1 round"
	case low == high:
		return fmt.Sprintf("medians (min to max) of %d rounds", high)
	default:
		return fmt.Sprintf("medians (min to max) of %d to %d rounds", low, high)
	}
}

// withoutRange lists the counts whose range is already shown by their rates.
var withoutRange = map[string]bool{Accepted: true, Arrived: true}

// alwaysShown lists the metrics that are shown even if all values are zero.
var alwaysShown = map[string]bool{Lost: true, Duplicates: true}

// textTitles selects the columns of the text report. The HTML and JSON reports have all measures.
var textTitles = map[string]string{
	DeliveredRate: "delivered/s", AcceptedRate: "accepted/s", CPU: "CPU/delivery", PeakRSS: "peak RSS", Lost: "lost",
	FailedAtReceiver: "failed",
}

// textTable returns the text table for rows. A terse table has a load column and no ranges.
func (r *Report) textTable(rows []row, terse bool) table {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return strings.HasSuffix(r.label, " - "+Direct) }) // it has only latencies
	var t table
	if terse {
		t.labels = append(t.labels, loadColumn(rows))
	}
	t.labels = append(t.labels, systemColumn(rows))
	for _, m := range r.measures() {
		title, shown := textTitles[m.Name]
		if m.Name != Lost { // its title depends on the rounds
			m.Title = title
		}
		if c, ok := measureColumn(m, rows, terse || m.Name == AcceptedRate || m.Name == PeakRSS); ok && shown {
			t.columns = append(t.columns, c)
		}
	}
	return t
}

// latencyTable returns the text table of one latency, for the rows that have it.
func latencyTable(rows []row, latency string) table {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.values[percentile(latency, 50).Name].Rounds == 0 })
	t := table{labels: []column{loadColumn(rows), systemColumn(rows)}}
	for _, percent := range []float64{50, 99, 99.9, 100} {
		m := percentile(latency, percent)
		m.Title = percentText(percent)
		if c, ok := measureColumn(m, rows, true); ok {
			t.columns = append(t.columns, c)
		}
	}
	return t
}

func systemColumn(rows []row) column {
	c := column{title: "system"}
	for _, row := range rows {
		c.cells = append(c.cells, row.label)
	}
	return c
}

// loadColumn names each load once, on the first of its rows.
func loadColumn(rows []row) column {
	c := column{title: "load"}
	for i, row := range rows {
		text := row.load.String()
		if i > 0 && rows[i-1].load == row.load {
			text = ""
		}
		c.cells = append(c.cells, text)
	}
	return c
}

// measureColumn formats a measure for each row. It reports false if there is nothing to show.
func measureColumn(m measure, rows []row, terse bool) (column, bool) {
	var values []float64
	for _, row := range rows {
		if v, ok := row.values[m.Name]; ok && !row.plain {
			values = append(values, v.Median, v.Min, v.Max)
		}
	}
	something := slices.ContainsFunc(values, func(v float64) bool { return v != 0 })
	if len(values) == 0 || !something && !alwaysShown[m.Name] {
		return column{}, false
	}
	s := scaleFor(m.Unit, values)
	c := column{title: s.title(m.Title)}
	for _, row := range rows {
		v, ok := row.values[m.Name]
		in := s
		if row.plain {
			in = scale{Factor: 1}
		}
		switch {
		case !ok && row.rounds == 0:
			c.cells = append(c.cells, "")
		case !ok:
			c.cells = append(c.cells, missing)
		case terse || withoutRange[m.Name]:
			c.cells = append(c.cells, in.text(v.Median))
		default:
			c.cells = append(c.cells, in.rangeText(v))
		}
	}
	return c, true
}
