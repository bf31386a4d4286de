package expected

import (
	"regexp"
	"slices"
)

var (
	series = regexp.MustCompile(`(?m)^(harepost_[a-z0-9_]*)(?:\{(.*)\})? \S+$`)
	label  = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)
)

// openLabels have values that depend on the traffic, the machine, or the routes.
var openLabels = []string{
	"account", "application", "code", "console_url", "customer", "destination", "holder", "le", "node", "origin", "queue", "route",
	"source", "url", "version",
}

// AddMetrics adds Harepost's own metrics on a Prometheus text page, with their labels and fixed label
// values, which alerts depend on.
//
//	harepost_sends_refused_total: reason, reason="overload", reason="storage"
func (items Items) AddMetrics(page string) {
	for _, m := range series.FindAllStringSubmatch(page, -1) {
		name := m[1]
		items.Add(name)
		for _, l := range label.FindAllStringSubmatch(m[2], -1) {
			items.Add(name, l[1])
			if !slices.Contains(openLabels, l[1]) {
				items.Add(name, l[0])
			}
		}
	}
}
