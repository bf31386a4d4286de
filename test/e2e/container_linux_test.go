package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// The commands run as in the image: as its user, with a read-only root and a volume at /data.
func TestCommandsWithoutAWritableTempFolderWorkOrSayWhatToDo(t *testing.T) {
	t.Parallel()
	harnesstest.NeedMounts(t)
	harnesstest.Need(t, "chroot")
	file, _, _ := takeBackup(t)
	const script = `cd "$1"
		mount -n -t tmpfs -o mode=755 none .
		cd "$1"
		mkdir data tmp proc
		for libraries in /lib /lib64 /usr; do test ! -d $libraries || { mkdir .$libraries; mount -n --bind $libraries .$libraries; }; done
		touch harepost
		mount -n --bind "$0" harepost
		mount -n -t proc proc proc
		mount -n -t tmpfs -o uid=65532,mode=700,size=$3 none data
		mount -n -o remount,ro,bind .
		mkfifo -m 644 data/pipe
		cat "$2" >data/pipe 2>/dev/null &
		exec 3<data/pipe
		trap 'rm data/pipe; echo "left:$(ls -A data)."' EXIT
		env -u TMPDIR HAREPOST_DATA_DIR=$4 "$(command -v chroot)" --userspec 65532:65532 . /harepost $5`
	for _, c := range []struct{ volumeSize, dataDir, command, want string }{
		{"64m", "/data", "check /data/pipe", "sound|left:."},
		{"64m", "/data/harepost", "check /data/pipe", "sound|left:."},
		{"4k", "/data", "check /data/pipe", "free, but needs|set TMPDIR|left:."},
		{"64m", "", "check /data/pipe", "read-only file system|set TMPDIR"},
		{"64m", "/data", "restore /data/pipe /data/harepost", "as of log index"},
		{"64m", "/data", "restore /data/pipe /restored", "mount a volume"},
		{"64m", "/data", "backup --admin-token secret monday.tar", "mount a volume"},
		{"64m", "/data", "demo --once", "set TMPDIR"},
		{"64m", "/data", "demo --cluster --once", "set TMPDIR"},
		{"64m", "/data", "bench throughput", "--dir"},
		{"64m", "/elsewhere", "serve --listen 127.0.0.1:0", "--data-dir|mount a volume"},
	} {
		cmd := exec.CommandContext(cmdtest.Context(t), "unshare", "-m", "-n", "sh", "-ec", script, harnesstest.Program(t), t.TempDir(), file, c.volumeSize, c.dataDir, c.command)
		cmd.Env = harness.Environment()
		out, _ := cmd.CombinedOutput()
		for want := range strings.SplitSeq(c.want, "|") {
			if !strings.Contains(string(out), want) {
				t.Errorf("%+v: no %q in\n%s", c, want, out)
			}
		}
	}
}

func TestRestoreAsRootLeavesTheDataToItsOwner(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		harnesstest.Missing(t, "run as root: the test changes owners")
	}
	const owner = 61001
	file, _, _ := takeBackup(t)
	dir, outside := t.TempDir(), cmdtest.TempFile(t, "root's own")
	must.NoError(t, os.Chown(dir, owner, owner))
	u := user{t, nil}
	u.run(exitOK, "restore", file, dir)
	must.NoError(t, os.Link(outside, filepath.Join(dir, "hard")))
	must.NoError(t, os.Symlink(outside, filepath.Join(dir, "soft")))
	u.run(exitOK, "restore", "--replace", file, dir)
	u.run(exitOK, "check", dir)
	must.NoError(t, filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err == nil && (info.Sys().(*syscall.Stat_t).Uid == owner) == (info.Name() == "hard") {
			t.Errorf("%s has the wrong owner", path)
		}
		return err
	}))
}
