package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// takeBackup returns a backup with one pending delivery, the delivery's id, and the key of its
// account.
func takeBackup(t *testing.T) (file, id, key string) {
	t.Helper()
	s := startServer(t, "--dev", "--admin-token", testAdminToken)
	key = s.devKey()
	id = newUser(t, s.URL, key).sent(exitOK, cmdtest.RefusingURL(), "--delay", "1h", "-d", "precious")
	file = filepath.Join(t.TempDir(), "x.tar")
	operatorOf(t, s.URL).run(exitOK, "backup", file)
	s.stop()
	return file, id, key
}

// checkRestored starts a server on a restored directory and reads the delivery.
func checkRestored(t *testing.T, dir, id, key string) {
	t.Helper()
	s := startServer(t, "--dev", "--data-dir", dir)
	newUser(t, s.URL, key).prints("queued", exitOK, "deliveries", "get", id)
	s.stop()
}

// checkNoLeftovers fails the test if a restore has left temporary files.
func checkNoLeftovers(t *testing.T, dir string) {
	t.Helper()
	checkAbsent(t, "after a restore", filepath.Join(dir, restoringSuffix))
	checkAbsent(t, "after a restore", dir+restoringSuffix)
}

// An existing directory is filled and not replaced: it may be a link, the root of a volume, or
// the current directory.
func TestRestoreFillsAnEmptyDirectory(t *testing.T) {
	t.Parallel()
	file, id, key := takeBackup(t)
	u := user{t, nil}

	real, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(real, link); err != nil {
		t.Fatal(err)
	}
	u.prints("as of log index", exitOK, "restore", file, link)
	checkRestored(t, link, id, key)
	checkRestored(t, real, id, key)
	checkNoLeftovers(t, real)

	volume := t.TempDir()
	if err := os.Mkdir(filepath.Join(volume, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	u.prints("as of log index", exitOK, "restore", file, volume)
	checkRestored(t, volume, id, key)
	u.prints("not empty", exitUsage, "restore", file, volume)
	checkRestored(t, volume, id, key)

	here := t.TempDir()
	cmd := exec.Command(harnesstest.Program(t), "restore", "-", ".")
	in, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	cmd.Dir, cmd.Stdin, cmd.Env = here, in, harness.Environment()
	if text, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	checkRestored(t, here, id, key)
	checkNoLeftovers(t, here)
}

// containerScript imitates the container image: a read-only root with a data volume at $0.
const containerScript = `
mount --bind "$0/.." "$0/.." && mount -o remount,ro,bind "$0/.." &&
mount -t tmpfs -o size=300m none "$0" &&
"$@" && test -d "$0/wal" && test -d "$0/state" && test ! -e "$0/.restoring"`

func TestRestoreIntoAVolumeOnAReadOnlyRoot(t *testing.T) {
	t.Parallel()
	harnesstest.NeedMounts(t)
	file, _, _ := takeBackup(t)
	data := filepath.Join(t.TempDir(), "data")
	if err := os.Mkdir(data, 0o700); err != nil {
		t.Fatal(err)
	}
	inContainer := func(args ...string) (string, error) {
		cmd := exec.Command("unshare", append([]string{"-m", "sh", "-c", containerScript, data}, args...)...)
		cmd.Env = harness.Environment()
		text, err := cmd.CombinedOutput()
		return string(text), err
	}
	if text, err := inContainer("mkdir", data+"/wal", data+"/state"); err != nil {
		t.Fatalf("mount a volume on a read-only root: %v: %s", err, text)
	}
	if text, err := inContainer(harnesstest.Program(t), "restore", file, data); err != nil {
		t.Errorf("%v: %s", err, text)
	}
	// A read-only directory is reported before the backup is read.
	text, err := inContainer(harnesstest.Program(t), "restore", "/dev/zero", filepath.Join(filepath.Dir(data), "other"))
	if err == nil || !strings.Contains(text, "read-only file system") {
		t.Errorf("%v: %s", err, text)
	}
}

func TestRestoreReplacesDataAndKeepsIt(t *testing.T) {
	t.Parallel()
	file, id, key := takeBackup(t)
	u, dir := user{t, nil}, t.TempDir()
	old := startServer(t, "--dev", "--data-dir", dir)
	oldKey := old.devKey()
	oldID := newUser(t, old.URL, oldKey).sent(exitOK, cmdtest.RefusingURL(), "--delay", "1h", "-d", "old")
	u.prints("stop its server", exitFailed, "restore", "--replace", file, dir)
	old.stop()
	u.prints("--replace", exitUsage, "restore", file, dir)
	u.run(exitFailed, "restore", "--replace", windowsFile(t, "not a backup")[1:], dir)
	checkRestored(t, dir, oldID, oldKey)

	// A restore was killed after it had moved the log.
	must.NoError(t, os.Mkdir(filepath.Join(dir, ".replacing"), 0o700))
	must.NoError(t, os.Rename(filepath.Join(dir, "wal"), filepath.Join(dir, ".replacing", "wal")))
	u.prints("harepost restore --replace FILE", exitFailed, "serve", "--dev", "--data-dir", dir)

	u.prints("The old data is in", exitOK, "restore", "--replace", file, dir)
	checkRestored(t, dir, id, key)
	checkNoLeftovers(t, dir)
	s := startServer(t, "--dev", "--data-dir", dir)
	cmdtest.Eventually(t, "has set old data aside", s.Process.Stderr.String)
	s.stop()
	kept, err := filepath.Glob(filepath.Join(dir, "replaced-*"))
	must.NoError(t, err)
	must.Equal(t, "folders with old data", len(kept), 1)
	checkRestored(t, kept[0], oldID, oldKey)

	other := filepath.Dir(file)
	u.prints("not empty", exitUsage, "restore", "--replace", file, other)
	u.prints("as of log index", exitOK, "restore", "--replace", file, filepath.Join(other, "new"))
}

// An argument that cannot become a data directory is refused before the backup is read.
func TestRestoreRefusesWrongDirectory(t *testing.T) {
	t.Parallel()
	u := user{t, nil}
	dir := t.TempDir()
	file, dangling := filepath.Join(dir, "file"), filepath.Join(dir, "dangling")
	cmdtest.WriteFile(t, file, []byte("x"))
	if err := os.Symlink(filepath.Join(dir, "absent"), dangling); err != nil {
		t.Fatal(err)
	}
	u.prints("is not a directory", exitUsage, "restore", "/dev/zero", file)
	u.prints("broken symbolic link", exitUsage, "restore", "/dev/zero", dangling)
	u.prints("not empty", exitUsage, "restore", "/dev/zero", dir)
	u.prints("DIR is empty", exitUsage, "restore", "/dev/zero", "")
	u.prints("no such file", exitFailed, "restore", filepath.Join(dir, "absent.tar"), filepath.Join(dir, "new"))
	checkAbsent(t, "after an absent backup", filepath.Join(dir, "new"+restoringSuffix))
}

// The server refuses the directory of a killed restore, and the next restore replaces it.
func TestKilledRestoreCanBeRepeated(t *testing.T) {
	t.Parallel()
	file, id, key := takeBackup(t)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	u := user{t, nil}
	dir := t.TempDir()
	left := filepath.Join(dir, restoringSuffix, "left")
	startAndKill := func() {
		t.Helper()
		reading, writing, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer writing.Close()
		killed := startProcess(t, nil, reading, "restore", "-", dir)
		reading.Close()
		// Withhold the end of the backup, so that the restore writes some files and then blocks.
		if _, err := writing.Write(whole[:len(whole)*9/10]); err != nil {
			t.Fatal(err)
		}
		cmdtest.Eventually(t, "MANIFEST", func() string {
			if _, err := os.Stat(left); err == nil {
				return "it has not begun"
			}
			entries, _ := os.ReadDir(filepath.Join(dir, restoringSuffix, stateDir))
			return fmt.Sprint(entries)
		})
		u.prints("another restore is in progress", exitFailed, "restore", file, dir)
		killEarly(t, killed)
	}
	refused := func(when string) {
		t.Helper()
		for _, args := range [][]string{{"serve", "--data-dir", dir, "--listen", "127.0.0.1:0"}, {"check", dir}} {
			r := runProcess(t, nil, args...)
			if r.Status != exitFailed || !strings.Contains(r.Stderr, "restore was interrupted") || !strings.Contains(r.Stderr, "harepost restore") {
				t.Errorf("%s: %q: status %d\n%s%s", when, args, r.Status, r.Stdout, r.Stderr)
			}
		}
	}
	startAndKill()
	refused("killed while it unpacked")
	cmdtest.WriteFile(t, left, nil)
	startAndKill() // again, on the leftovers of the first
	refused("killed again")
	u.prints("as of log index", exitOK, "restore", file, dir)

	// Killed between the two renames at the end.
	unfinished := filepath.Join(dir, restoringSuffix)
	if err := errors.Join(os.Mkdir(unfinished, 0o700), os.Rename(filepath.Join(dir, stateDir), filepath.Join(unfinished, stateDir))); err != nil {
		t.Fatal(err)
	}
	refused("killed while it finished")
	u.prints("as of log index", exitOK, "restore", file, dir)
	checkNoLeftovers(t, dir)

	// Killed after them: the restore is complete.
	if err := os.Mkdir(unfinished, 0o700); err != nil {
		t.Fatal(err)
	}
	u.prints("not empty", exitUsage, "restore", file, dir)
	checkRestored(t, dir, id, key)
	checkNoLeftovers(t, dir)
}

func TestDamagedBackupLeavesDirectoryEmpty(t *testing.T) {
	t.Parallel()
	file, _, _ := takeBackup(t)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	bad, dir := filepath.Join(t.TempDir(), "bad"), t.TempDir()
	cmdtest.WriteFile(t, bad, bytes.Clone(whole[:len(whole)/2]))
	user{t, nil}.prints("damaged", exitFailed, "restore", bad, dir)
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 0 {
		t.Errorf("leftover files: %v, %v", entries, err)
	}
}
