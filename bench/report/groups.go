package report

import (
	"maps"
	"slices"
	"strings"
)

// A Group summarises the rounds of one system under one load.
type Group struct {
	System string `json:"system"`
	Load   Load   `json:"load"`
	Rounds int    `json:"rounds"`
	// Values is keyed by metric name, or by a percentile name such as arrival_p99_ms.
	Values map[string]Range `json:"values"`
	// Latencies cover the sends of all rounds, whereas Values has the medians of the rounds.
	Latencies map[string]Distribution `json:"latencies,omitempty"`
}

// A Ratio compares a system with a baseline under the same load. Rounds with the same number ran
// back to back and are compared in pairs, which cancels the machine's drift.
type Ratio struct {
	System  string `json:"system"`
	Against string `json:"against"`
	Load    Load   `json:"load"`
	Metric  string `json:"metric"` // as in Group.Values
	Ratio   Range  `json:"ratio"`
	// Interval is set from six pairs of rounds on.
	Interval *Interval `json:"interval,omitempty"`
	// Added is the difference in latency. It is set only against Direct.
	Added *Range `json:"added_ms,omitempty"`
}

// The percentiles of a latency that tables show.
var tablePercents = []float64{50, 90, 99, 99.9, 100}

// A measure is a metric or a latency percentile.
type measure struct {
	Metric
	latency string // name of the latency; empty for a metric
	percent float64
}

func percentile(latency string, percent float64) measure {
	name := latency + "_" + percentText(percent) + "_ms"
	title := displayName(latency + " " + percentText(percent))
	return measure{Metric{name, title, "ms", Lower, percent < 100}, latency, percent}
}

// of returns the measure's value in a round, and whether the round has one.
func (m measure) of(r Round) (float64, bool) {
	if m.latency == "" {
		v, ok := r.Values[m.Name]
		return v, ok && finite(v)
	}
	return r.Latencies[m.latency].At(m.percent)
}

// over returns the measure's values in the rounds that have one.
func (m measure) over(rounds []Round) []float64 {
	var values []float64
	for _, r := range rounds {
		if v, ok := m.of(r); ok {
			values = append(values, v)
		}
	}
	return values
}

// measures returns the measures of all rounds: rated metrics, percentiles, other known metrics, and
// finally unknown metrics from a newer version.
func (r *Report) measures() []measure {
	names := map[string]bool{}
	for _, round := range r.Rounds {
		for name := range round.Values {
			names[name] = true
		}
	}
	var rated, rest, quantiles []measure
	for _, m := range Metrics {
		if m.Name == Lost && slices.ContainsFunc(r.Rounds, Round.ExplainsMissing) {
			m.Title = "missing"
		}
		switch {
		case !names[m.Name]:
		case m.Rated:
			rated = append(rated, measure{Metric: m})
		default:
			rest = append(rest, measure{Metric: m})
		}
		delete(names, m.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		rest = append(rest, measure{Metric: Metric{Name: name, Title: strings.ReplaceAll(name, "_", " ")}})
	}
	for _, name := range r.latencyNames() {
		for _, p := range tablePercents {
			if m := percentile(name, p); len(m.over(r.Rounds)) > 0 {
				quantiles = append(quantiles, m)
			}
		}
	}
	return slices.Concat(rated, quantiles, rest)
}

// loads returns the loads in order of first appearance.
func (r *Report) loads() []Load {
	return distinct(r.Rounds, func(round Round) Load { return round.Load })
}

// systems returns the systems in order of first appearance.
func (r *Report) systems() []string {
	return distinct(r.Rounds, func(round Round) string { return round.System })
}

// distinct returns the distinct keys of items in order of first appearance.
func distinct[T any, K comparable](items []T, key func(T) K) (keys []K) {
	seen := map[K]bool{}
	for _, item := range items {
		if k := key(item); !seen[k] {
			seen[k] = true
			keys = append(keys, k)
		}
	}
	return keys
}

// A cell is the key by which rounds are grouped.
type cell struct {
	System string
	Load   Load
}

func (r *Report) cells() map[cell][]Round {
	cells := map[cell][]Round{}
	for _, round := range r.Rounds {
		c := cell{round.System, round.Load}
		cells[c] = append(cells[c], round)
	}
	return cells
}

// Groups returns the medians and ranges by load and system, in order of first appearance.
func (r *Report) Groups() []Group {
	cells, measures, latencies := r.cells(), r.measures(), r.latencyNames()
	var groups []Group
	for _, load := range r.loads() {
		for _, system := range r.systems() {
			rounds := cells[cell{system, load}]
			if len(rounds) == 0 {
				continue
			}
			g := Group{System: system, Load: load, Rounds: len(rounds), Values: map[string]Range{}, Latencies: map[string]Distribution{}}
			for _, name := range latencies {
				if d := Pool(rounds, name); d.Count > 0 {
					g.Latencies[name] = d
				}
			}
			for _, m := range measures {
				if values := m.over(rounds); len(values) > 0 {
					g.Values[m.Name] = rangeOf(values)
				}
			}
			groups = append(groups, g)
		}
	}
	return groups
}

// Ratios compares every system with its baselines in all rated metrics; with Direct, only in
// latency.
func (r *Report) Ratios() []Ratio {
	var ratios []Ratio
	r.pairs(func(system, against string, load Load, m measure, of, added []float64) {
		ratio := Ratio{System: system, Against: against, Load: load, Metric: m.Name, Ratio: rangeOf(of), Interval: MedianInterval(of)}
		if against == Direct {
			more := rangeOf(added)
			ratio.Added = &more
		}
		ratios = append(ratios, ratio)
	})
	return ratios
}

// pairs calls each with the per-round ratios and differences of every system to its baselines.
func (r *Report) pairs(each func(system, against string, load Load, m measure, ratios, added []float64)) {
	cells, measures := r.cells(), r.measures()
	for _, load := range r.loads() {
		for _, system := range r.systems() {
			for _, against := range baselines(system) {
				for _, m := range measures {
					if !m.Rated || against == Direct && m.latency == "" {
						continue
					}
					ratios, added := pair(m, cells[cell{system, load}], cells[cell{against, load}])
					if len(ratios) > 0 {
						each(system, against, load, m, ratios, added)
					}
				}
			}
		}
	}
}

// baselines returns the systems that system is compared with.
func baselines(system string) []string {
	switch system {
	case Direct:
		return nil
	case Forwarder:
		return []string{Direct}
	case LogOnly:
		return []string{Forwarder, Direct}
	case Cluster:
		return []string{Engine, LogOnly, Forwarder, Direct}
	case Engine:
		return []string{Against, LogOnly, Forwarder, Direct}
	case Against, Server:
		return []string{LogOnly, Forwarder, Direct}
	default: // a cluster with non-default settings
		return []string{Cluster, Engine, LogOnly, Forwarder, Direct}
	}
}

// pair returns the ratios and differences between rounds with the same number.
func pair(m measure, rounds, against []Round) (ratios, added []float64) {
	other := map[int]float64{}
	for _, r := range against {
		if v, ok := m.of(r); ok {
			other[r.Number] = v
		}
	}
	for _, r := range rounds {
		v, ok := m.of(r)
		if y := other[r.Number]; ok && y > 0 {
			ratios = append(ratios, v/y)
			added = append(added, v-y)
		}
	}
	return ratios, added
}

// String returns a label such as "256 connections" or "rate 2,000/s".
func (l Load) String() string {
	value := scale{Factor: 1, Whole: true}.text(l.Value)
	text := value + " " + l.Axis
	if l.Value == 1 {
		text = strings.TrimSuffix(text, "s")
	}
	if l.Unit != "" {
		text = l.Axis + " " + quantity(l.Value, l.Unit)
	}
	if l.Axis == "batch" {
		text = l.Axis + " " + value + suffix(l.Unit)
	}
	if l.Axis == "" {
		text = value + suffix(l.Unit)
	}
	if l.Variant != "" {
		text += ", " + l.Variant
	}
	return text
}
