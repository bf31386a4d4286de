package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	series = regexp.MustCompile(`(?m)^([a-z_][a-z0-9_]*)(?:\{(.*)\})? \S+$`)
	label  = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)
)

// openLabels have values that depend on the traffic, the machine, or the routes.
var openLabels = []string{
	"account", "application", "code", "console_url", "customer", "destination", "holder", "le", "node", "queue", "route", "source", "url",
}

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

// metricLists names the list for the metrics that each folder declares, without the subfolders that
// have an entry of their own.
var metricLists = map[string]string{
	"api": "metrics", "cmd/harepost": "metrics", "internal": "metrics", "raftstore": "metrics",
	"scheduler": "metrics", "transport": "metrics", "wal": "metrics",
	"cmd/harepost/internal/backups": "metrics-backups",
	"engine":                        "metrics-engine",
}

// KeepMetrics is [Keep] for one of the lists of metrics. Some metrics appear only under a condition,
// and would be missing from the next release's list. So items must also have every metric that the
// list's source names.
func KeepMetrics(t testing.TB, list string, items Items) {
	t.Helper()
	Keep(t, list, items)
	named, onPage := metricsInSource(t, list), slices.Collect(maps.Keys(items))
	if len(named) == 0 {
		t.Errorf("no folder in metricLists declares a metric of the list %s", list)
	}
	for name, place := range named {
		if !slices.ContainsFunc(onPage, func(metric string) bool {
			return metric == name || metric == name+"_count" || strings.HasSuffix(name, "_") && strings.HasPrefix(metric, name)
		}) {
			t.Errorf("%s: %s is not on the page of this test: add the condition that the metric needs", place, name)
		}
	}
}

var metricName = regexp.MustCompile(`\bharepost_[a-z0-9_]+`)

// metricsInSource returns the metric names in the string literals of a list's folders, with their
// positions. For a concatenated name it returns the prefix, such as "harepost_cluster_snapshot_".
func metricsInSource(t testing.TB, list string) map[string]string {
	t.Helper()
	names, files, root := map[string]string{}, token.NewFileSet(), Root(t)
	collect := func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Field:
			return n.Tag == nil // tags name JSON fields
		case *ast.BasicLit:
			for _, name := range metricName.FindAllString(n.Value, -1) {
				names[name] = files.Position(n.Pos()).String()
			}
		}
		return true
	}
	for dir := range metricLists {
		if metricLists[dir] != list {
			continue
		}
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, _ fs.DirEntry, err error) error {
			if own := metricLists[filepath.ToSlash(path[len(root)+1:])]; own != "" && own != list {
				return fs.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(file, collect)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	delete(names, "harepost_outbox") // a table
	return names
}
