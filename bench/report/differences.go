package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// differences returns a warning for each difference in machine or settings between two reports.
func differences(a, b *Report) []string {
	var out []string
	add := func(what, a, b string) {
		if a != b {
			out = append(out, fmt.Sprintf("%s differs: %s, %s", what, cmp.Or(a, "unknown"), cmp.Or(b, "unknown")))
		}
	}
	add("size", size(a.Quick), size(b.Quick))
	add("CPU", a.Machine.CPU, b.Machine.CPU)
	add("number of CPUs", fmt.Sprint(a.Machine.CPUs), fmt.Sprint(b.Machine.CPUs))
	add("memory", quantity(float64(a.Machine.MemoryBytes), "B"), quantity(float64(b.Machine.MemoryBytes), "B"))
	add("kernel", a.Machine.Kernel, b.Machine.Kernel)
	add("filesystem", a.Machine.Filesystem, b.Machine.Filesystem)
	add("disk", a.Machine.Disk, b.Machine.Disk)
	add("scheduling policy of generator and receiver", a.Machine.LoadPolicy, b.Machine.LoadPolicy)
	add("Go", a.Versions.Go, b.Versions.Go)
	if a.Against != nil && b.Against != nil {
		add("the build measured as against", a.Against.Versions.String(), b.Against.Versions.String())
	}
	add("durability", a.Durability, b.Durability)
	for _, name := range distinct(slices.Concat(a.Settings, b.Settings), func(s Setting) string { return s.Name }) {
		add("setting "+name, a.setting(name), b.setting(name))
	}
	for i, r := range []*Report{a, b} {
		for _, warning := range r.Warnings() {
			out = append(out, fmt.Sprintf("report %c: %s", 'A'+i, warning))
		}
	}
	return out
}

func size(quick bool) string {
	if quick {
		return "quick"
	}
	return "full"
}

// setting returns all values of the named setting, separated by commas.
func (r *Report) setting(name string) string {
	var values []string
	for _, s := range r.Settings {
		if s.Name == name {
			values = append(values, s.Value)
		}
	}
	return strings.Join(values, ", ")
}

// driftWarnings reports baselines that changed. Their code is fixed, so the machine has drifted.
func (c *Comparison) driftWarnings() []string {
	var out []string
	for _, change := range c.Values {
		if IsBaseline(change.System) && (change.Metric == DeliveredRate || change.Metric == CPU) && change.moved() {
			out = append(out, fmt.Sprintf("the baseline changed (%s, %s, %s: %s): the machine has drifted, so rely on the ratios",
				change.System, change.Load, change.Title, change.shiftText()))
		}
	}
	return out
}

// onlyIn names the systems and loads that the other report lacks.
func onlyIn(name string, r, other *Report) []string {
	cells := other.cells()
	var out []string
	for _, g := range r.Groups() {
		if len(cells[cell{g.System, g.Load}]) == 0 {
			out = append(out, fmt.Sprintf("%s, %s: only in %s", g.System, g.Load, name))
		}
	}
	return out
}
