package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
)

// Each shell that is installed loads its completion script and offers commands.
func TestShellsLoadTheirCompletion(t *testing.T) {
	t.Parallel()
	binary := harnesstest.Program(t)
	f := func(want, shell string, args ...string) {
		t.Helper()
		path, err := exec.LookPath(shell)
		if err != nil {
			harnesstest.LeaveOut(t, "the completion script of %s: install it", shell)
			return
		}
		cmd := exec.CommandContext(t.Context(), path, args...)
		cmd.Env = append(harness.Environment(), "PATH="+filepath.Dir(binary)+":/usr/bin:/bin", "HOME="+t.TempDir(), "TERM=dumb")
		text, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s: %v\n%s\nwant %q", shell, err, text, want)
		}
	}
	const bash = `set -e; source <(harepost completion bash); `
	f("complete -F _harepost harepost", "bash", "-c", bash+"complete -p harepost")
	f("<demo>", "bash", "-c", bash+`COMP_WORDS=(harepost de) COMP_CWORD=1; _harepost; printf '<%s>' "${COMPREPLY[@]}"`)
	f("<exponential>", "bash", "-c", bash+`COMP_WORDS=(harepost send --backoff e) COMP_CWORD=3; _harepost; printf '<%s>' "${COMPREPLY[@]}"`)
	f("_harepost", "zsh", "-f", "-c", `autoload -U compinit; compinit -u -D; source <(harepost completion zsh); print $_comps[harepost]`)
	f("demo", "zsh", "-f", "-c", `autoload -U compinit; compinit -u -D; source <(harepost completion zsh)
		_describe() { print -l $candidates }; words=(harepost de) CURRENT=2; _harepost`)
	f("demo", "fish", "--no-config", "-c", `harepost completion fish | source; complete -C "harepost de"`)
	f("exponential", "fish", "--no-config", "-c", `harepost completion fish | source; complete -C "harepost send --backoff e"`)
}
