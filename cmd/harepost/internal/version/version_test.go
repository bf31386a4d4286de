package version

import (
	"runtime/debug"
	"testing"
)

func TestBuildInfoCombinesToolchainAndLinker(t *testing.T) {
	const exampleCommit = "0123456789abcdef0123456789abcdef01234567"
	f := func(module string, linked Info, version, revision string) {
		t.Helper()
		b := Info{Version: "devel"}
		b.Fill(&debug.BuildInfo{Main: debug.Module{Version: module}})
		b.override(linked)
		if b.Version != version || b.Revision != revision {
			t.Errorf("%s with %#v: version %q, commit %q; want %q, %q", module, linked, b.Version, b.Revision, version, revision)
		}
	}
	f("(devel)", Info{}, "devel", "")
	f("v1.2.0", Info{}, "1.2.0", "")
	f("v1.2.1-0.20260102030405-0123456789ab", Info{}, "1.2.1-0.20260102030405-0123456789ab", "0123456789ab")
	f("(devel)", Info{Version: "v1.2.0", Revision: exampleCommit}, "1.2.0", exampleCommit)
	f("(devel)", Info{Revision: "0123456"}, "0.0.0-0123456", "0123456")
	f("(devel)", Info{Revision: exampleCommit, Time: "2026-01-02T03:04:05Z", Modified: true}, "0.0.0-20260102030405-0123456789ab+dirty", exampleCommit)
}
