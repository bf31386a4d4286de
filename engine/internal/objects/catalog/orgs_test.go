package catalog

import (
	"testing"
)

func TestOrganizationKeepsItsName(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	for _, name := range []string{"org_23rb8YdGqMT0qIzpgGwdXfHirMu", "org_default"} {
		a := must(f.AccountOfOrgName(ctx, name, true))
		equal(t, must(f.OrgName(ctx, a)), name)
		equal(t, must(f.AccountOfOrg(ctx, must(f.OrgOf(ctx, a)), false)), a)
	}
}
