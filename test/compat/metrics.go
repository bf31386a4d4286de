package compat

import (
	"regexp"
	"slices"
	"strings"
)

var (
	series = regexp.MustCompile(`(?m)^([a-z_][a-z0-9_]*)(?:\{(.*)\})? \S+$`)
	label  = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)
)

// openLabels have values that depend on the traffic, the machine, or the routes.
var openLabels = []string{"account", "code", "destination", "le", "node", "route"}

// AddMetrics adds the metrics of a Prometheus text page with their labels and fixed label values,
// which alerts depend on.
//
//	harepost_sends_refused_total: reason, reason="overload", reason="storage"
func (items Items) AddMetrics(page string) {
	for _, m := range series.FindAllStringSubmatch(page, -1) {
		name := m[1]
		items.Add(name)
		for _, l := range label.FindAllStringSubmatch(m[2], -1) {
			items.Add(name, l[1])
			if strings.HasPrefix(name, "harepost_") && !slices.Contains(openLabels, l[1]) {
				items.Add(name, l[0])
			}
		}
	}
}
