package docs_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/must"
)

const runbookURL = "https://github.com/harepost/harepost/blob/main/docs/alerts.md#"

type alertRule struct {
	Alert, Expr string
	Annotations map[string]string

	rendersConditions bool // it is in the group harepost-conditions
}

func readAlertRules(t *testing.T) (rules []alertRule) {
	t.Helper()
	var file struct {
		Groups []struct {
			Name  string
			Rules []alertRule
		}
	}
	must.NoError(t, yaml.Unmarshal([]byte(readText(t, root+"/deploy/prometheus/rules.yml")), &file))
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			rule.rendersConditions = group.Name == "harepost-conditions"
			rules = append(rules, rule)
		}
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
	t.Parallel()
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
		if rule.rendersConditions { // see TestEveryKindOfConditionRaisesOneAlert
			continue
		}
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

// TestEveryKindOfConditionRaisesOneAlert gives each kind a job of its name. The condition begins after
// ten minutes. After five hours the leader fails, and its successor has no series for a minute and
// then a zero, before it reports the condition for ten more minutes.
func TestEveryKindOfConditionRaisesOneAlert(t *testing.T) {
	t.Parallel()
	type scene struct {
		*condition.Kind
		detail string // a metric that selects the kind's second alert
	}
	scenes := []scene{
		{condition.BackupFailing, "harepost_backup_deletion_blocked"},
		{condition.ServerCertificate, "harepost_cluster_certificate_not_after_timestamp_seconds"},
	}
	for _, k := range condition.Kinds {
		scenes = append(scenes, scene{Kind: k})
	}
	for _, severity := range []condition.Severity{condition.Error, condition.Warning, condition.Notice} {
		scenes = append(scenes, scene{Kind: &condition.Kind{Name: "future_" + string(severity), Severity: severity}})
	}
	for _, k := range condition.Kinds { // as customers have them
		if k.Severity == condition.Warning && k.Audience >= condition.Account && !strings.HasPrefix(k.Name, "schedule_") {
			scenes = append(scenes, scene{&condition.Kind{Name: k.Name, Severity: condition.Notice}, "of_customers"})
		}
	}
	stayWithTheirNode := []*condition.Kind{condition.StateDamaged, condition.ClockLeapt, condition.ServerCertificate, condition.StorageFull, condition.StorageLow}
	type object = map[string]any
	var inputs, oneEach, everyAlert, queries []object
	for _, s := range scenes {
		job := strings.TrimSpace(s.Name + " " + s.detail)
		add := func(node, values string) {
			labels := fmt.Sprintf("job=%q,instance=%q", job, node)
			inputs = append(inputs, object{"series": fmt.Sprintf("harepost_conditions{%s,kind=%q,severity=%q}", labels, s.Name, s.Severity), "values": values})
			if s.detail != "" {
				inputs = append(inputs, object{"series": s.detail + "{" + labels + "}", "values": values})
			}
		}
		const before, after = "0+0x9 1+0x289 stale", " _ 0 1+0x9 0+0x10"
		if slices.Contains(stayWithTheirNode, s.Kind) {
			add("n1", before+after)
		} else {
			add("n1", before)
			add("n2", "_x301"+after)
		}
		if s.Severity != condition.Notice {
			oneEach = append(oneEach, object{"labels": fmt.Sprintf("{job=%q}", job), "value": 1})
		}
	}
	for _, rule := range readAlertRules(t) {
		if rule.rendersConditions {
			everyAlert = append(everyAlert, object{"labels": fmt.Sprintf("{alertname=%q}", rule.Alert), "value": 1})
		}
	}
	expect := func(minute int, query string, samples []object) {
		queries = append(queries, object{"eval_time": fmt.Sprint(minute, "m"), "expr": query, "exp_samples": samples})
	}
	expect(9, `ALERTS`, nil)
	expect(299, `group by (alertname) (ALERTS{alertstate="firing"})`, everyAlert)
	for minute := 299; minute <= 312; minute++ {
		expect(minute, `count by (job) (ALERTS{alertstate="firing"})`, oneEach)
		expect(minute, `ALERTS{alertstate="pending"}`, nil)
	}
	expect(320, `ALERTS`, nil)

	rules, err := filepath.Abs(root + "/deploy/prometheus/rules.yml")
	must.NoError(t, err)
	text, err := yaml.Marshal(object{
		"rule_files": []string{rules}, "evaluation_interval": "1m",
		"tests": []object{{"interval": "1m", "input_series": inputs, "promql_expr_test": queries}},
	})
	must.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kinds.yml")
	must.NoError(t, os.WriteFile(file, text, 0o600))
	runTool(t, "promtool", "test", "rules", file)
}
