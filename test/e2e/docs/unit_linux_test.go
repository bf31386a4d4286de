package docs_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
)

// TestUnitSettingsAllowBacklogSocketAndReload starts the server without systemd, but with
// the unit's view of /proc, its modes and an unprivileged user, in namespaces of its own.
func TestUnitSettingsAllowBacklogSocketAndReload(t *testing.T) {
	harnesstest.NeedMounts(t)
	harnesstest.Need(t, "setpriv", "nsenter", "ss", "curl")
	text, err := os.ReadFile(root + "/deploy/systemd/harepost.service")
	if err != nil {
		t.Fatal(err)
	}
	unit := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^(\w+)=(.*)$`).FindAllStringSubmatch(string(text), -1) {
		unit[m[1]] = m[2]
	}
	procOptions := "hidepid=" + cmp.Or(unit["ProtectProc"], "off")
	if unit["ProcSubset"] == "pid" {
		procOptions += ",subset=pid"
	}
	const user, group, proxyUser = "61001", "61002", "61003"
	script := fmt.Sprintf(`exec 3<"$0"
		mount -n -t tmpfs none /run
		cat <&3 >/run/program
		chmod 755 /run/program
		install -d -o %[1]s -g %[2]s -m %[3]s /run/harepost
		mount -n -t proc -o %[4]s proc /proc
		umask %[5]s
		exec setpriv --reuid %[1]s --regid %[2]s --clear-groups --pdeathsig KILL \
			/run/program serve --listen '' --unix-socket /run/harepost/api.sock --data-dir /run/harepost/data`,
		user, group, cmp.Or(unit["RuntimeDirectoryMode"], "0755"), procOptions, unit["UMask"])
	server, err := harness.Start(harness.Command{Args: []string{"unshare", "-m", "-n", "sh", "-ec", script, harnesstest.Program(t)}})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Kill()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := server.Serving(ctx); err != nil {
		t.Fatal(err)
	}
	pid := strconv.Itoa(server.PID())
	inside := func(command string) (string, error) {
		out, err := exec.CommandContext(ctx, "nsenter", strings.Fields("-t "+pid+" -n "+command)...).CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}

	limit, _ := inside("cat /proc/sys/net/core/somaxconn")
	sockets, err := inside("ss -Hlx")
	if f := strings.Fields(sockets); len(f) < 4 || f[3] != limit {
		t.Errorf("listening socket %q, %v; want the kernel's backlog of %s", sockets, err, limit)
	}

	for groups, allowed := range map[string]bool{group: true, proxyUser: false} {
		out, err := inside("-m setpriv --reuid " + proxyUser + " --regid " + proxyUser + " --groups " + groups +
			" curl -qfsS --noproxy * --unix-socket /run/harepost/api.sock http://localhost/healthz")
		if (err == nil) != allowed {
			t.Errorf("another user in group %s: %s, %v; want allowed: %t", groups, out, err, allowed)
		}
	}

	if unit["ExecReload"] == "" {
		t.Fatal("the unit has no ExecReload")
	}
	if out, err := inside(strings.ReplaceAll(unit["ExecReload"], "$MAINPID", pid)); err != nil {
		t.Fatalf("ExecReload: %v: %s", err, out)
	}
	reloaded := func() (bool, error) { return strings.Contains(server.Stderr.String(), "reload finished"), nil }
	if err := harness.Poll(ctx, 10*time.Millisecond, reloaded); err != nil {
		t.Errorf("no reload: %v\n%s", err, server.Stderr.String())
	}
}
