package docs_test

import (
	"strings"
	"testing"
)

const (
	consoleHelp = root + "/api/internal/console/assets/console/help.js"
	helpLink    = `"([^"]+\.md[^"]*)"`
)

func TestConsoleLinksToPagesOfTheManual(t *testing.T) {
	for _, m := range matchesInFile(t, consoleHelp, helpLink) {
		page, fragment, _ := strings.Cut(m[1], "#")
		if found := anchors(readText(t, manual+page)); fragment != "" && !found[fragment] {
			t.Errorf("%s links to %s: there is no such heading", consoleHelp, m[1])
		}
	}
}
