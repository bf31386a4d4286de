package catalog

import (
	"testing"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

func TestNamedOrganizationWaitsForTheUpgradeWithoutLeavingAnAccount(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	upgraded, accounts := f.core.Log, f.core.State().Directory().Len()
	f.core.Log = previousLog{upgraded}
	equal[error](t, errOf(f.AccountOfOrgName(ctx, "org_default", true)), &core.UpgradeError{Feature: record.OrgName.Plural, Node: "n2"})
	equal(t, f.core.State().Directory().Len(), accounts)
	for _, name := range []string{"org_23rb8YdGqMT0qIzpgGwdXfHirMu", "org_default"} {
		a := must(f.AccountOfOrgName(ctx, name, true))
		equal(t, must(f.OrgName(ctx, a)), name)
		equal(t, must(f.AccountOfOrg(ctx, must(f.OrgOf(ctx, a)), false)), a)
		f.core.Log = upgraded
	}
}
