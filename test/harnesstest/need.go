package harnesstest

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// isStrict reports whether every test has to run, and in full. .ci/run asks for that. The variable CI
// would not do: every hosted service sets it, also for a user who is not root.
func isStrict() bool { return os.Getenv("HAREPOST_TEST_STRICT") == "true" }

// Missing skips the test with a message that names the missing requirement. With
// HAREPOST_TEST_STRICT=true it fails the test.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	text := fmt.Sprintf(format, args...)
	if isStrict() {
		t.Fatal("cannot be skipped with HAREPOST_TEST_STRICT=true: " + text)
	}
	t.Skip(text)
}

// LeaveOut logs which part of the test does not run, and why. With HAREPOST_TEST_STRICT=true it
// fails the test, which continues.
func LeaveOut(t testing.TB, format string, args ...any) {
	t.Helper()
	text := fmt.Sprintf(format, args...)
	if isStrict() {
		t.Error("cannot be left out with HAREPOST_TEST_STRICT=true: " + text)
		return
	}
	t.Log("left out: " + text)
}

// Need is [Missing] for commands that are not installed. From then on the test's
// process finds commands in /usr/sbin and /sbin too.
func Need(t testing.TB, commands ...string) {
	t.Helper()
	path := os.Getenv("PATH")
	for _, dir := range []string{"/usr/sbin", "/sbin"} {
		if !strings.Contains(":"+path+":", ":"+dir+":") {
			path += ":" + dir
			os.Setenv("PATH", path)
		}
	}
	var missing []string
	for _, command := range commands {
		if _, err := exec.LookPath(command); err != nil {
			missing = append(missing, command)
		}
	}
	if len(missing) > 0 {
		Missing(t, "install %s (.ci/run lists the packages)", strings.Join(missing, ", "))
	}
}

// NeedMounts is [Missing] for the right to mount file systems in a mount namespace of
// unshare(1).
func NeedMounts(t testing.TB) {
	t.Helper()
	Need(t, "unshare", "mount")
	if os.Geteuid() != 0 {
		Missing(t, "run as root: the test mounts file systems")
	}
	// The mount ends with the namespace of its process.
	attempt := exec.Command("unshare", "-m", "mount", "-t", "tmpfs", "none", t.TempDir())
	if text, err := attempt.CombinedOutput(); err != nil {
		Missing(t, "run where mount namespaces are allowed, in a container with --privileged: %v: %s", err, text)
	}
}
