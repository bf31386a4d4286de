package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
)

// quantilePlots draws every latency by percentile, for up to maxQuantileLoads loads.
func (r *Report) quantilePlots() []plot {
	var plots []plot
	cells := r.cells()
	for _, name := range r.latencyNames() {
		for _, load := range spread(r.loads(), maxQuantileLoads) {
			var all []series
			for _, system := range r.systems() {
				of := r.looks()[system]
				if points := quantilePoints(name, cells[cell{system, load}]); len(points) > 0 {
					all = append(all, series{name: system, style: of.style, points: points})
				}
			}
			if len(all) > 0 {
				plots = append(plots, quantilePlot(displayName(name+" latency"), load, all))
			}
		}
	}
	return plots
}

func (r *Report) latencyNames() []string {
	names := map[string]bool{}
	for _, round := range r.Rounds {
		for name, d := range round.Latencies {
			names[name] = names[name] || len(d.Quantiles) > 0
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// quantilePoints returns each percentile over the sends of all rounds, with the range of the rounds.
func quantilePoints(name string, rounds []Round) []point {
	values := map[float64][]float64{}
	for _, round := range rounds {
		for _, q := range round.Latencies[name].Quantiles {
			if q.Percent >= 0 && q.Percent < 100 && finite(q.MS) {
				values[q.Percent] = append(values[q.Percent], q.MS)
			}
		}
	}
	var points []point
	all := Pool(rounds, name)
	for _, percent := range slices.Sorted(maps.Keys(values)) {
		v := rangeOf(values[percent])
		if ms, ok := all.At(percent); ok {
			v.Median = ms
		}
		points = append(points, point{nines(percent), v.Median, v.Min, v.Max, percentText(percent)})
	}
	return points
}

// nines returns the position of a percentile on a logarithmic axis: 1 for 90 %, 2 for 99 %.
func nines(percent float64) float64 { return -math.Log10(1 - percent/100) }

func quantilePlot(title string, load Load, all []series) plot {
	p := newPlot(fmt.Sprintf("%s, %s", title, load))
	var values []float64
	rightmost := 2.0
	for _, s := range all {
		for _, pt := range s.points {
			values = append(values, pt.low, pt.y, pt.high)
			rightmost = max(rightmost, pt.x)
		}
	}
	var s scale
	p.Y, s = valueAxis(title, "ms", values, true, yFrom, yTo)
	p.X = axis{Title: "percentile", From: xFrom, To: xTo, high: rightmost}
	p.X.mark(0, "0")
	for _, percent := range []float64{50, 90, 99, 99.9, 99.99, 99.999} {
		if at := nines(percent); at <= rightmost+1e-6 {
			p.X.mark(at, strconv.FormatFloat(percent, 'f', -1, 64))
		}
	}
	p.draw(all)
	p.Table = quantileSheet(p.Title, all, s)
	p.Description = "Line chart of " + p.Title + " by percentile. "
	for _, row := range p.Table.Rows {
		if row[0] == "p50" || row[0] == "p99" {
			for i, text := range row[1:] {
				p.Description += fmt.Sprintf("%s, %s: %s%s; ", all[i].name, row[0], text, suffix(s.Unit))
			}
		}
	}
	return p
}

// quantileSheet returns a table with a row for each percentile and a column for each system.
func quantileSheet(title string, all []series, s scale) sheet {
	t := sheet{Caption: s.title(title), Heads: []string{"percentile"}}
	names := map[float64]string{} // percentile names by position
	for _, line := range all {
		t.Heads = append(t.Heads, line.name)
		for _, pt := range line.points {
			names[pt.x] = pt.title
		}
	}
	for _, x := range slices.Sorted(maps.Keys(names)) {
		row := []string{names[x]}
		for _, line := range all {
			text := missing
			if i := slices.IndexFunc(line.points, func(pt point) bool { return pt.x == x }); i >= 0 {
				pt := line.points[i]
				text = s.rangeText(Range{pt.y, pt.low, pt.high, 2})
			}
			row = append(row, text)
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}
