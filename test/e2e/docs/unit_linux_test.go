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
	t.Parallel()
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

// TestUnitWritesBackupsAsDocumented starts the server with the unit's read-only view of the machine,
// and with all or a part of the manual's steps for a directory of backups.
func TestUnitWritesBackupsAsDocumented(t *testing.T) {
	t.Parallel()
	harnesstest.NeedMounts(t)
	harnesstest.Need(t, "setpriv", "useradd")
	documented := func(page, pattern string) string { return matchesInFile(t, manual+page, pattern)[0][1] }
	steps := documented("production.md", `(useradd .*\ninstall .*)`)
	writable, target := documented("backup.md", `ReadWritePaths=-(.*)`), documented("backup.md", `Environment=HAREPOST_BACKUP_TO=(.*)`)
	text, err := os.ReadFile(root + "/deploy/systemd/harepost.service")
	if err != nil || !strings.Contains(string(text), "\nOOMPolicy=continue\n") {
		t.Errorf("systemd would stop the unit when the kernel kills a child: %v", err)
	}
	for _, c := range []struct{ commands, writable, want string }{
		{steps, writable, "backup stored and checked"},
		{"mkdir -p " + target, writable, "permission denied: under systemd"},
		{steps, "", "read-only file system: under systemd"},
		{"mkdir " + writable, writable, "is its disk mounted?"},
	} {
		// The users exist only in the namespace's own /etc. systemd takes a permanent user if there is one.
		script := fmt.Sprintf(`exec 3<"$0"
			for dir in /etc /run /mnt /var/log; do mount -n -t tmpfs -o mode=755 none $dir; done
			touch /etc/passwd /etc/group
			cat <&3 >/run/program
			chmod 755 /run/program
			%s
			user=$(id -u harepost 2>/dev/null || echo 61184) group=$(id -g harepost 2>/dev/null || echo 61184)
			install -d -o $user -g $group -m 700 /run/harepost
			for dir in %s; do mount -n --bind $dir $dir; done
			mount -n -o remount,ro,bind /mnt
			umask 077
			export STATE_DIRECTORY=/run/harepost HAREPOST_BACKUP_TO=%s
			exec setpriv --reuid $user --regid $group --clear-groups --pdeathsig KILL \
				/run/program serve --listen '' --unix-socket /run/harepost/api.sock --data-dir /run/harepost/data --max-data-bytes 64MiB`,
			c.commands, c.writable, target)
		server, err := harness.Start(harness.Command{Args: []string{"unshare", "-m", "-n", "sh", "-ec", script, harnesstest.Program(t)}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		logged := func() (bool, error) { return strings.Contains(server.Stderr.String(), c.want), nil }
		if err := harness.Poll(ctx, 10*time.Millisecond, logged); err != nil {
			t.Errorf("%+v: %v\n%s", c, err, server.Stderr.String())
		}
		cancel()
		server.Kill()
	}
}
