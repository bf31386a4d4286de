package docs_test

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// TestProductionPageLeadsToAWorkingServer runs the page's own text, unchanged, on a machine that is
// made of namespaces. The first line of a block that is not a command names its file.
func TestProductionPageLeadsToAWorkingServer(t *testing.T) {
	t.Parallel()
	harnesstest.NeedMounts(t)
	harnesstest.Need(t, "bash", "ip", "nginx", "curl", "openssl", "useradd", "setpriv", "systemd-analyze")
	script := readText(t, "testdata/production/machine.sh") + "set -x\n"
	for _, b := range readBlocks(t, manual+"production.md") {
		if b.lang == "sh" {
			script += b.text
			continue
		}
		firstLine, _, _ := strings.Cut(b.text, "\n")
		script += fmt.Sprintf("cat >%s <<'FILE'\n%sFILE\n", strings.TrimPrefix(firstLine, "# "), b.text)
	}
	script += readText(t, "testdata/production/checks.sh")

	repository, err := filepath.Abs(root)
	must.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	machine := exec.CommandContext(ctx, "unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc",
		"bash", "-e", "-c", script, "machine", harnesstest.Program(t), repository)
	machine.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root"}
	out, err := machine.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	_, drill, _ := strings.Cut(string(out), "+ harepost deliveries list --url")
	drill, _, _ = strings.Cut(drill, "+ kill")
	for output, want := range map[string]string{string(out): `"status":"ok"`, drill: "10.0.0.5:3000/hook"} {
		if !strings.Contains(output, want) {
			t.Errorf("the page promises %s, which this lacks:\n%s", want, output)
		}
	}
}
