package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Limits that keep a page readable.
const (
	maxBars          = 24
	maxTimelineLoads = 4
	maxQuantileLoads = 4
)

// A section is a heading with its plots.
type section struct {
	Title string
	Text  string
	Plots []plot
}

// sections returns all plots for which the report has data.
func (r *Report) sections() []section {
	var out []section
	add := func(title, text string, plots []plot) {
		if len(plots) > 0 {
			out = append(out, section{title, text, plots})
		}
	}
	add("By system", "Bars are medians, lines span the minimum to the maximum, dots are the rounds.", r.barPlots())
	for _, axis := range r.axes() {
		over := cmp.Or(axis, "load")
		groups := slices.DeleteFunc(r.shownGroups(), func(g Group) bool { return g.Load.Axis != axis || !finite(g.Load.Value) })
		add("Over "+over, "Lines are medians, bands span the minimum to the maximum.", r.loadPlots(axis, groups))
		add("Latency over "+over, "Lines cover the sends of all rounds, bands span the rounds. A latency's plots share one scale.", r.latencyPlots(axis, groups))
	}
	add("Latency by percentile", "Lines cover the sends of all rounds. Each step to the right is ten times rarer."+r.omittedLoads(maxQuantileLoads), r.quantilePlots())
	add("Over time", "A line for each round, since its load began."+r.omittedLoads(maxTimelineLoads), r.timelinePlots())
	for i := range out {
		for j := range out[i].Plots {
			out[i].Plots[j].ID = fmt.Sprintf("plot-%d-%d", i+1, j+1)
		}
	}
	return out
}

// isPlotted reports whether m is one of the metrics, and its values are fit for a plot.
func (r *Report) isPlotted(m measure, metrics []string) bool {
	return slices.Contains(metrics, m.Name) && (m.Name != WrittenPerByte || !r.isDiskShared())
}

// isDiskShared reports whether the disk wrote more than the payloads for the forwarder, which stores nothing.
func (r *Report) isDiskShared() bool {
	return slices.ContainsFunc(r.Groups(), func(g Group) bool { return g.System == Forwarder && g.Values[WrittenPerByte].Median > 1 })
}

// diskNotes explains the bytes written, if the report has them.
func (r *Report) diskNotes() []string {
	const note = "The bytes written come from the counter of the whole disk, which includes the writes of other programs."
	switch {
	case r.isDiskShared():
		return []string{note + " The forwarder stores nothing, so its value shows that other programs were writing, and the plot is left out."}
	case r.total(WrittenPerByte) > 0:
		return []string{note}
	}
	return nil
}

// barMetrics are the metrics that get a bar plot.
var barMetrics = []string{DeliveredRate, AcceptedRate, CPU, PeakRSS, WrittenPerByte, DrainTime}

func (r *Report) barPlots() []plot {
	groups := r.Groups()
	if len(groups) > maxBars || len(r.loads()) >= manyLoads && len(r.axes()) > 0 {
		return nil // the line plots show the same data
	}
	var plots []plot
	for _, m := range r.measures() {
		if r.isPlotted(m, barMetrics) {
			if p, ok := r.barPlot(m, groups); ok {
				plots = append(plots, p)
			}
		}
	}
	return plots
}

const (
	barLeft   = 118
	barRight  = 84
	barHeight = 18
	barStep   = 32
	barTop    = 8
)

// barPlot draws a bar for each group, under a heading per load if there are several.
func (r *Report) barPlot(m measure, groups []Group) (plot, bool) {
	var values []float64
	for _, g := range groups {
		if v, ok := g.Values[m.Name]; ok {
			values = append(values, v.Median, v.Max)
		}
	}
	if low, high := bounds(values); low == 0 && high == 0 {
		return plot{}, false
	}
	s := scaleFor(m.Unit, values)
	p := newPlot(m.Title)
	p.Top = 0
	p.X = linear(s.title(shorten(m.Title, maxAxisRunes)), values, s, barLeft, plotWidth-barRight)
	looks, cells := r.looks(), r.cells()
	several := len(r.loads()) > 1
	y := float64(barTop)
	for i, g := range groups {
		if several && (i == 0 || groups[i-1].Load != g.Load) {
			p.Texts = append(p.Texts, label{place{8, y + 15}, "start", "head", shorten(g.Load.String(), 48)})
			y += 24
		}
		p.Texts = append(p.Texts, label{place{barLeft - 8, y + 14}, "end", "name", shorten(g.System, 12)})
		if v, ok := g.Values[m.Name]; ok {
			p.addBar(looks[g.System].style, y, v, m.over(cells[cell{g.System, g.Load}]), s, g)
		}
		y += barStep
	}
	p.Height = y + bottomMargin
	p.Description = "Bar chart of " + m.Title + ". " + describeGroups(m, groups, s)
	p.Table = groupSheet(m, groups, s)
	return p, true
}

func (p *plot) addBar(style string, y float64, v Range, rounds []float64, s scale, g Group) {
	b := bar{Style: style, Y: y, Height: barHeight, Middle: y + barHeight/2, Whisker: v.Max > v.Min}
	b.From, _ = p.X.at(0)
	b.To, _ = p.X.at(v.Median)
	b.Low, _ = p.X.at(v.Min)
	b.High, _ = p.X.at(v.Max)
	b.Title = fmt.Sprintf("%s, %s: %s%s", g.System, g.Load, s.rangeText(v), suffix(s.Unit))
	if len(rounds) > 1 {
		for _, value := range rounds {
			x, _ := p.X.at(value)
			b.Dots = append(b.Dots, place{x, b.Middle})
		}
	}
	p.Bars = append(p.Bars, b)
	p.Texts = append(p.Texts, label{place{max(b.To, b.High) + 8, y + 14}, "start", "value", s.text(v.Median)})
}

// axes returns the load axes that have more than one value.
func (r *Report) axes() []string {
	return slices.DeleteFunc(distinct(r.Rounds, func(round Round) string { return round.Load.Axis }), func(axis string) bool {
		loads := slices.DeleteFunc(r.loads(), func(l Load) bool { return l.Axis != axis || !finite(l.Value) })
		return len(distinct(loads, func(l Load) float64 { return l.Value })) < 2
	})
}

// loadMetrics are the metrics that get a line plot over the load.
var loadMetrics = []string{DeliveredRate, AcceptedRate, CPU, PeakRSS, HeapBytes, WrittenPerByte, EntriesPerSync, DrainTime}

func (r *Report) loadPlots(axis string, groups []Group) []plot {
	var plots []plot
	for _, m := range r.measures() {
		if !r.isPlotted(m, loadMetrics) {
			continue
		}
		values := valuesOver(groups, m)
		if low, high := bounds(values); low != 0 || high != 0 {
			plots = append(plots, r.loadPlot(axis, groups, m, values))
		}
	}
	return plots
}

func (r *Report) latencyPlots(axis string, groups []Group) []plot {
	var plots []plot
	shared := map[string][]float64{} // the values of all percentiles of a latency
	for _, m := range r.measures() {
		if m.latency != "" {
			shared[m.latency] = append(shared[m.latency], valuesOver(groups, m)...)
		}
	}
	for _, m := range r.measures() {
		if m.latency != "" && len(valuesOver(groups, m)) > 0 {
			plots = append(plots, r.loadPlot(axis, groups, m, shared[m.latency]))
		}
	}
	return plots
}

// valuesOver returns the minimum, median and maximum of every group.
func valuesOver(groups []Group, m measure) []float64 {
	var values []float64
	for _, g := range groups {
		if v, ok := g.Values[m.Name]; ok {
			values = append(values, v.Min, v.Median, v.Max)
		}
	}
	return values
}

// loadPlot draws a measure of every system over the values of a load's axis.
func (r *Report) loadPlot(axis string, groups []Group, m measure, values []float64) plot {
	p := newPlot(m.Title)
	var s scale
	p.Y, s = valueAxis(m.Title, m.Unit, values, m.latency != "", yFrom, yTo)
	var xs []float64
	unit := ""
	for _, g := range groups {
		xs = append(xs, g.Load.Value)
		unit = g.Load.Unit
	}
	xScale := scaleFor(unit, xs)
	p.X = measured(xScale.title(shorten(cmp.Or(axis, "load"), maxAxisRunes)), xs, xScale, xFrom, xTo)
	if p.X.log {
		p.X.Title += " (logarithmic)"
	}
	all := r.seriesOver(groups, m, s)
	p.draw(all)
	p.Description = fmt.Sprintf("Line chart of %s over %s. %s", m.Title, cmp.Or(axis, "load"), describeSeries(all, s, xScale))
	p.Table = groupSheet(m, groups, s)
	return p
}

// seriesOver returns a series for each system and variant, sorted by load.
func (r *Report) seriesOver(groups []Group, m measure, s scale) []series {
	looks := r.looks()
	var all []series
	var variants []string
	for _, g := range groups {
		v, ok := g.Values[m.Name]
		if !ok {
			continue
		}
		if !slices.Contains(variants, g.Load.Variant) {
			variants = append(variants, g.Load.Variant)
		}
		name := g.System
		if g.Load.Variant != "" {
			name += ", " + g.Load.Variant
		}
		at := slices.IndexFunc(all, func(s series) bool { return s.name == name })
		if at < 0 {
			of := looks[g.System]
			at = len(all)
			all = append(all, series{name: name, style: of.style + dashes(slices.Index(variants, g.Load.Variant)), mark: of.mark})
		}
		title := fmt.Sprintf("%s, %s: %s%s", g.System, g.Load, s.rangeText(v), suffix(s.Unit))
		all[at].points = append(all[at].points, point{g.Load.Value, v.Median, v.Min, v.Max, title})
	}
	for _, s := range all {
		slices.SortStableFunc(s.points, func(a, b point) int { return cmp.Compare(a.x, b.x) })
	}
	return all
}

// omittedLoads returns a sentence about omitted loads if there are more than limit.
func (r *Report) omittedLoads(limit int) string {
	if n := len(r.loads()); n > limit {
		return fmt.Sprintf(" %d of %d loads are shown.", limit, n)
	}
	return ""
}

// spread chooses at most n loads: the first, the last, and some between.
func spread(loads []Load, n int) []Load {
	if len(loads) <= n {
		return loads
	}
	var out []Load
	for i := range n {
		out = append(out, loads[i*(len(loads)-1)/(n-1)])
	}
	return out
}

// shorten truncates text to the given number of runes, or before an earlier parenthesis.
func shorten(text string, runes int) string {
	if r := []rune(text); len(r) > runes {
		text, _, _ = strings.Cut(string(r[:runes-1])+"…", " (")
	}
	return text
}
