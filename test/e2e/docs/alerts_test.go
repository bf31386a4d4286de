package docs_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/harepost/harepost/test/must"
)

const runbookURL = "https://github.com/harepost/harepost/blob/main/docs/alerts.md#"

type alertRule struct {
	Alert, Expr string
	Annotations map[string]string
}

func readAlertRules(t *testing.T) (rules []alertRule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []alertRule } }
	must.NoError(t, yaml.Unmarshal([]byte(readText(t, root+"/deploy/prometheus/rules.yml")), &file))
	for _, group := range file.Groups {
		rules = append(rules, group.Rules...)
	}
	if len(rules) < 30 {
		t.Fatalf("only %d alerts found", len(rules))
	}
	return rules
}

func alertTestFiles(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(root + "/deploy/prometheus/tests/*.yml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no unit tests of alerts (%v)", err)
	}
	return files
}

func TestEveryAlertLinksToItsSectionOfTheRunbook(t *testing.T) {
	page := readText(t, manual+"alerts.md")
	found := anchors(page)
	var alerts, sections []string
	for _, rule := range readAlertRules(t) {
		alerts = append(alerts, rule.Alert)
		anchor := strings.ToLower(rule.Alert)
		if link := rule.Annotations["runbook_url"]; link != runbookURL+anchor || !found[anchor] {
			t.Errorf("%s has the runbook_url %q, want a heading at %s", rule.Alert, link, runbookURL+anchor)
		}
	}
	for _, m := range matchesInFile(t, manual+"alerts.md", `(?m)^### (\w+)\n\n[^#\n]`) { // a heading with text
		sections = append(sections, m[1])
	}
	checkListed(t, "alerts.md", sections, alerts)
}

func TestAlertRulesPassTheirUnitTests(t *testing.T) {
	for _, file := range alertTestFiles(t) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			runTool(t, "promtool", "test", "rules", file)
		})
	}
}

// An alertTest is one of promtool's unit tests.
type alertTest struct {
	Inputs  []struct{ Series string } `yaml:"input_series"`
	Queries []struct {
		Expr    string
		Samples []struct{ Labels string } `yaml:"exp_samples"`
	} `yaml:"promql_expr_test"`
}

var (
	allFiringAlerts = regexp.MustCompile(`^count by \(alertname[\w, ]*\) \(ALERTS\{alertstate="firing"\}\)$`)
	alertMetric     = regexp.MustCompile(`\b(?:up|harepost_\w+)\b`)
)

// expects reports whether the test expects an alert to fire, and whether it expects it to be quiet.
// Silence counts only if the test has a series of the alert's first metric.
func (at *alertTest) expects(rule alertRule) (fires, quiet bool) {
	prefix := alertMetric.FindString(rule.Expr) + "{"
	hasInput := slices.ContainsFunc(at.Inputs, func(in struct{ Series string }) bool { return strings.HasPrefix(in.Series, prefix) })
	for _, query := range at.Queries {
		if allFiringAlerts.MatchString(query.Expr) {
			listed := slices.ContainsFunc(query.Samples, func(s struct{ Labels string }) bool {
				return strings.Contains(s.Labels, `alertname="`+rule.Alert+`"`)
			})
			fires, quiet = fires || listed, quiet || hasInput && !listed
		}
	}
	return fires, quiet
}

func TestEveryAlertFiresInOneUnitTestAndIsQuietInOne(t *testing.T) {
	var tests []alertTest
	for _, name := range alertTestFiles(t) {
		var file struct{ Tests []alertTest }
		must.NoError(t, yaml.Unmarshal([]byte(readText(t, name)), &file))
		tests = append(tests, file.Tests...)
	}
	for _, rule := range readAlertRules(t) {
		var fires, quiet bool
		for _, test := range tests {
			f, q := test.expects(rule)
			fires, quiet = fires || f, quiet || q
		}
		if !fires {
			t.Errorf("no test in deploy/prometheus/tests makes %s fire", rule.Alert)
		}
		if !quiet {
			t.Errorf("no test in deploy/prometheus/tests has the metric of %s and expects no alert", rule.Alert)
		}
	}
}
