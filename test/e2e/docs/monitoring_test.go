package docs_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func readText(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestDashboardQueriesCountClusterOnce puts the dashboard's queries into the promtool tests
// of testdata/dashboard.yml, which names each as <panel title/refId>.
func TestDashboardQueriesCountClusterOnce(t *testing.T) {
	t.Parallel()
	type panel struct {
		Title   string
		Targets []struct{ RefID, Expr string }
		Panels  []panel // of the dashboard, or of a collapsed row
	}
	var dashboard panel
	if err := json.Unmarshal([]byte(readText(t, root+"/deploy/grafana/dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, row := range dashboard.Panels {
		dashboard.Panels = append(dashboard.Panels, row.Panels...)
	}
	variables := strings.NewReplacer("$instance", ".+", "$__rate_interval", "5m", "$__range", "1h")
	tests := readText(t, "testdata/dashboard.yml") + "  - name: every query is valid\n    interval: 1m\n    promql_expr_test:\n"
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			query := strconv.Quote(variables.Replace(target.Expr))
			tests = strings.ReplaceAll(tests, "<"+panel.Title+"/"+target.RefID+">", query) + "      - expr: " + query + "\n"
		}
	}
	if missing := regexp.MustCompile(`expr: <.*>`).FindAllString(tests, -1); missing != nil {
		t.Errorf("not in the dashboard: %q", missing)
	}
	file := filepath.Join(t.TempDir(), "dashboard.yml")
	if err := os.WriteFile(file, []byte(tests), 0o600); err != nil {
		t.Fatal(err)
	}
	runTool(t, "promtool", "test", "rules", file)
}
