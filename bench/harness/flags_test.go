package harness

import (
	"strings"
	"testing"
)

func TestOverrideKeepsTheLastOfEachFlagAndWholeLists(t *testing.T) {
	args := "serve --listen a --dev --join x --rate-limit=1 --listen=b --join=y --rate-limit 2"
	if got := strings.Join(Override(strings.Fields(args)), " "); got != "serve --dev --join x --listen=b --join=y --rate-limit 2" {
		t.Error(got)
	}
}
