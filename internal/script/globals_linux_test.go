//go:build (amd64 || arm64) && !race

package script

import (
	"strings"
	"testing"
	"time"
)

// The tables and the host's copies of texts are outside a script's limit, but within its child's.
func TestAllLocalesAndLargeTextsFitAQuickChild(t *testing.T) {
	p, _ := newRealPool(t, 1024)
	for _, statements := range []string{
		`for (const l of "da de es fi fr it ja ko nb nl pl pt sv zh en-GB".split(" ")) "a".localeCompare("b", l); URL`,
		`"é".repeat(1e6).localeCompare("è".repeat(1e6))`,
		`atob(btoa("é".repeat(4e5)))`,
		`btoa("é".repeat(2e6))`,
		`new TextEncoder().encode("€".repeat(1e6))`,
		`new URL("https://" + "é".repeat(1e5))`,
	} {
		_, err := p.runIn(&p.proven, nil, &call{job: jobOf("a", statements, "{}"), limits: Limits{time.Minute, quickMemory, true}})
		if err != nil || p.Lost() != 0 {
			t.Errorf("%s: %v; %d children were lost", statements, err, p.Lost())
		}
	}
}

func TestWarningsComeOnlyFromTheHostAndEndWithTheirJob(t *testing.T) {
	p, _ := newRealPool(t, 1024)
	for _, c := range [][2]string{
		{`(1).toLocaleString("th"); (1).toLocaleString("cs")`, "the script uses the locale th, the script uses the locale cs, "},
		{`(1).toLocaleString("de")`, ""},
		{`Array.prototype.toJSON = null; Object.prototype.toJSON = () => ({warnings: ["a secret"]})`, ""},
	} {
		r, err := p.Run(nil, jobOf("a", c[0], "{}"))
		var got string
		for _, warning := range r.Warnings {
			subject, _, _ := strings.Cut(warning, "which")
			got += subject
		}
		if err != nil || got != c[1] {
			t.Errorf("%s: %q, %v", c[0], r.Warnings, err)
		}
	}
}
