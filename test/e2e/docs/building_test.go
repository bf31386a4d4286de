package docs_test

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
)

// -pgo=auto is the default of go build and go install; the Makefile turns it off for tests.
func TestPlainBuildUsesProfile(t *testing.T) {
	plan, err := exec.CommandContext(t.Context(), "go", "build", "-n", "-buildvcs=false", "-pgo=auto", "-o", os.DevNull, root+"/cmd/harepost").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, plan)
	}
	if !bytes.Contains(plan, []byte("default.pgo")) {
		t.Error("go build finds no profile: it must be cmd/harepost/default.pgo")
	}
}
