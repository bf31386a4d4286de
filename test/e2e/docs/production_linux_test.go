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
	page := func(heading string) (script string) {
		for _, b := range sectionBlocks(t, manual+"production.md", heading) {
			if firstLine, _, _ := strings.Cut(b.text, "\n"); b.lang != "sh" {
				script += fmt.Sprintf("cat >%s <<'FILE'\n%sFILE\n", strings.TrimPrefix(firstLine, "# "), b.text)
			} else {
				script += b.text
			}
		}
		return script
	}
	var steps []string
	for _, m := range matchesInFile(t, manual+"production.md", `(?m)^## (\d\. .*)$`) {
		steps = append(steps, page(m[1]))
	}
	// The steps run twice, and the second run must change nothing.
	allSteps := strings.Join(steps, "")
	script := readText(t, "testdata/production/machine.sh") + "set -x\n" + allSteps + "first=$(inventory)\n" +
		"echo whsec_from_stripe >/root/stripe.txt\n" + allSteps + "test \"$first\" = \"$(inventory)\"\n" + readText(t, "testdata/production/checks.sh")
	// The last section repeats step 1, and then steps 3, 4 and 7.
	script += "lose_machine\n" + steps[0] + page("After a real loss") + steps[2] + steps[3] + steps[6] + "harepost messages list stripe | has invoice.paid\n"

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
