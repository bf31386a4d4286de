//go:build linux

package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A disk holds a node's data directory.
type disk interface {
	dir() string

	// fill allocates all free space except leaveBytes; free releases it.
	fill(leaveBytes int64) error
	free() error

	// fail makes writes to new blocks fail, and abort makes all writes fail. repair undoes both and
	// checks the file system; the node must be stopped during the repair.
	fail(ctx context.Context) error
	abort() error
	repair(ctx context.Context) error

	// erase removes everything.
	erase() error
}

// A plainDisk is a directory on this machine's disk. It cannot be filled or fail.
type plainDisk string

var errNoDisk = errors.New("torture: the nodes have no disks of their own")

func (d plainDisk) dir() string                  { return string(d) }
func (d plainDisk) fill(int64) error             { return errNoDisk }
func (d plainDisk) free() error                  { return errNoDisk }
func (d plainDisk) fail(context.Context) error   { return errNoDisk }
func (d plainDisk) abort() error                 { return errNoDisk }
func (d plainDisk) repair(context.Context) error { return errNoDisk }
func (d plainDisk) erase() error                 { return removeContents(string(d)) }

func removeContents(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// A loopDisk is an ext4 file system in a sparse file on a tmpfs. Shrinking the tmpfs to its used
// size leaves no space for blocks that were never written. The loop device then fails such writes
// with EIO or ENOSPC, which ext4 reports to fsync once.
//
//	back/       tmpfs
//	back/image  the file
//	data/       the ext4, mounted with discard, so that freed blocks return to the tmpfs
type loopDisk struct {
	back, data string
	mebibytes  int
}

// spareMebibytes is how much larger the memory file system is than the ext4.
const spareMebibytes = 16

func newLoopDisk(ctx context.Context, parent string, mebibytes int) (*loopDisk, error) {
	d := &loopDisk{back: filepath.Join(parent, "back"), data: filepath.Join(parent, "data"), mebibytes: mebibytes}
	for _, dir := range []string{d.back, d.data} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	for _, args := range [][]string{
		{"mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%dm", mebibytes+spareMebibytes), "none", d.back},
		{"truncate", "-s", fmt.Sprintf("%dM", mebibytes), d.image()},
		{"mkfs.ext4", "-q", "-m", "0", "-J", "size=16", d.image()},
	} {
		if err := runCommand(exec.CommandContext(ctx, args[0], args[1:]...)); err != nil {
			return nil, err
		}
	}
	return d, d.mount(ctx)
}

func (d *loopDisk) image() string { return filepath.Join(d.back, "image") }
func (d *loopDisk) dir() string   { return d.data }

func (d *loopDisk) mount(ctx context.Context) error {
	return runCommand(exec.CommandContext(ctx, "mount", "-o", "loop,discard", d.image(), d.data))
}

func (d *loopDisk) filler() string { return filepath.Join(d.data, "filler") }

// fill allocates in decreasing steps, because the file system needs space for its metadata.
func (d *loopDisk) fill(leaveBytes int64) error {
	f, err := os.Create(d.filler())
	if err != nil {
		return err
	}
	defer f.Close()
	size := int64(0)
	for step := int64(64 << 20); step >= 256<<10; {
		var s unix.Statfs_t
		if err := unix.Statfs(d.data, &s); err != nil {
			return fmt.Errorf("torture: free space of a disk: %w", err)
		}
		if int64(s.Bfree)*s.Bsize < leaveBytes+step {
			step /= 2
			continue
		}
		switch err := unix.Fallocate(int(f.Fd()), 0, size, step); {
		case errors.Is(err, unix.ENOSPC):
			step /= 2
		case err != nil:
			return fmt.Errorf("torture: fill a disk: %w", err)
		default:
			size += step
		}
	}
	return nil
}

func (d *loopDisk) free() error { return os.Remove(d.filler()) }

func (d *loopDisk) fail(ctx context.Context) error { return shrinkToUsed(ctx, d.usedBytes, d.resize) }

// shrinkToUsed resizes a tmpfs to its used size. The node and the kernel's writeback may add blocks
// between the two steps, and a tmpfs refuses a size below its use with EINVAL. Each refusal thus
// means that the file has grown, which its size limits.
func shrinkToUsed(ctx context.Context, usedBytes func() (int64, error), resize func(bytes int64) error) error {
	for {
		used, err := usedBytes()
		if err != nil {
			return err
		}
		if err := resize(used); !errors.Is(err, unix.EINVAL) || ctx.Err() != nil {
			return err
		}
	}
}

func (d *loopDisk) usedBytes() (int64, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(d.back, &s); err != nil {
		return 0, fmt.Errorf("torture: used space of a disk: %w", err)
	}
	return int64(s.Blocks-s.Bfree) * s.Bsize, nil
}

// resize sets the size of the tmpfs. It does not run mount(8), whose exit status hides the cause of
// a failure.
func (d *loopDisk) resize(bytes int64) error {
	if err := unix.Mount("", d.back, "", unix.MS_REMOUNT, fmt.Sprintf("size=%d", bytes)); err != nil {
		return fmt.Errorf("torture: resize %s to %d bytes: %w", d.back, bytes, err)
	}
	return nil
}

// abort aborts the journal, as ext4 itself does after an error. The kernel may then refuse the rest
// of the remount with EROFS.
func (d *loopDisk) abort() error {
	if err := unix.Mount("", d.data, "", unix.MS_REMOUNT, "abort"); err != nil && !errors.Is(err, unix.EROFS) {
		return fmt.Errorf("torture: abort the file system at %s: %w", d.data, err)
	}
	return nil
}

func (d *loopDisk) repair(ctx context.Context) error {
	if err := d.resize(int64(d.mebibytes+spareMebibytes) << 20); err != nil {
		return err
	}
	if err := runCommand(exec.CommandContext(ctx, "umount", d.data)); err != nil {
		return err
	}
	const corrected = 1 // exit status of e2fsck
	check := exec.CommandContext(ctx, "e2fsck", "-f", "-y", d.image())
	if err := runCommand(check); err != nil && check.ProcessState.ExitCode() != corrected {
		return err
	}
	return d.mount(ctx)
}

func (d *loopDisk) erase() error { return removeContents(d.data) }
