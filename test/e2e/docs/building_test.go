package docs_test

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/google/pprof/profile"

	"github.com/harepost/harepost/test/must"
)

// -pgo=auto is the default of go build and go install; the Makefile turns it off for tests.
func TestPlainBuildUsesProfile(t *testing.T) {
	t.Parallel()
	plan, err := exec.CommandContext(t.Context(), "go", "build", "-n", "-buildvcs=false", "-pgo=auto", "-o", os.DevNull, root+"/cmd/harepost").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, plan)
	}
	if !bytes.Contains(plan, []byte("default.pgo")) {
		t.Error("go build finds no profile: it must be cmd/harepost/default.pgo")
	}
}

// The compiler ignores the samples of a function that it does not find, without a warning.
func TestProfileNamesPackagesThatExist(t *testing.T) {
	data, err := os.ReadFile(root + "/cmd/harepost/default.pgo")
	must.NoError(t, err)
	p, err := profile.ParseData(data)
	must.NoError(t, err)
	ours, packages := regexp.MustCompile(`^github\.com/harepost/harepost/([^.]+)\.`), map[string]bool{}
	for _, f := range p.Function {
		if found := ours.FindStringSubmatch(f.Name); found != nil {
			packages[found[1]] = true
		}
	}
	must.Equal(t, "the profile has the engine", packages["engine"], true)
	for name := range packages {
		if _, err := os.Stat(root + "/" + name); err != nil {
			t.Errorf("the profile has the package %s, which has moved: renew it as docs/contributing/checks.md says", name)
		}
	}
}
