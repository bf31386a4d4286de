package metricdoc

import (
	"os"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// The expected files list what servers have exported in tests. So no metric can leave the code and
// stay in the manual, and the labels of every metric show in a diff.
func TestCatalogHasExactlyTheExportedMetrics(t *testing.T) {
	exported := map[string]bool{} // by header
	for _, dir := range []string{"cmd/harepost/internal/server", "engine/backups", "engine"} {
		list, err := os.ReadFile("../../" + dir + "/testdata/expected/metrics.txt")
		must.NoError(t, err)
		for line := range strings.Lines(string(list)) {
			name, _, _ := strings.Cut(strings.TrimSpace(line), ":")
			if headers[name] == "" {
				t.Errorf("%s exports %s: describe it in metrics.txt", dir, name)
			}
			exported[headers[name]] = true
		}
	}
	for name, header := range headers {
		if strings.HasPrefix(name, "harepost_") && !exported[header] {
			t.Errorf("no expected file has %s: delete it from metrics.txt, or let a test of metrics export it", name)
		}
	}
}
