package version

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"
)

func TestBuildInfoCombinesToolchainAndLinker(t *testing.T) {
	const exampleCommit = "0123456789abcdef0123456789abcdef01234567"
	f := func(module string, linked Info, version, revision string) {
		t.Helper()
		var b Info
		b.fill(&debug.BuildInfo{Main: debug.Module{Version: module}})
		b.override(linked)
		if b.Version != version || b.Revision != revision {
			t.Errorf("%s with %#v: version %q, commit %q; want %q, %q", module, linked, b.Version, b.Revision, version, revision)
		}
	}
	f("(devel)", Info{}, number+"+unknown", "")
	f("v1.2.0", Info{}, "1.2.0", "")
	f("v1.2.1-0.20260102030405-0123456789ab", Info{}, number+"+0123456789ab", "0123456789ab")
	f("(devel)", Info{Version: "v1.2.0", Revision: exampleCommit}, "1.2.0", exampleCommit)
	f("(devel)", Info{Revision: "0123456"}, number+"+0123456", "0123456")
	f("(devel)", Info{Revision: exampleCommit, Time: "2026-01-02T03:04:05Z", Modified: true}, number+"+0123456789ab.dirty", exampleCommit)
	f("v1.2.0+dirty", Info{}, number+"+unknown", "")
}

func TestNumberIsNewestInChangelog(t *testing.T) {
	changelog, err := os.ReadFile("../../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if heading := regexp.MustCompile(`(?m)^## \S+`).Find(changelog); string(heading) != "## "+number {
		t.Errorf("the changelog begins with %q, but the program's version is %s", heading, number)
	}
}
