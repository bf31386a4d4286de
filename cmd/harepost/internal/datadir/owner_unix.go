//go:build unix

package datadir

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// KeepOwner gives the files that root has created in dir to the owner of dir, who could not start a
// server on them otherwise. systemd corrects the owners of files only if the directory itself has the
// wrong owner.
func KeepOwner(dir string) error {
	info, err := os.Stat(dir)
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if owner.Uid == 0 {
		return nil
	}
	root, err := os.OpenRoot(dir) // the owner's symbolic links must not lead outside
	if err != nil {
		return err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if name == LostFound {
			return fs.SkipDir
		}
		if err == nil {
			info, err = root.Lstat(name)
		}
		if err != nil {
			return err
		}
		// A second link may be outside too.
		if file := info.Sys().(*syscall.Stat_t); file.Uid != 0 || !info.IsDir() && file.Nlink > 1 {
			return nil
		}
		return root.Lchown(name, int(owner.Uid), int(owner.Gid))
	})
	if err != nil {
		return fmt.Errorf("give the new files in %s to its owner: %w; run chown -R %d:%d on it", dir, err, owner.Uid, owner.Gid)
	}
	return nil
}
