package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/harepost/harepost/internal/localdir"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/phrase"
)

// A directory is a Target in the file system.
type directory string

// unfinishedPrefix begins the name of a file that is being written.
const unfinishedPrefix = ".unfinished-"

func (d directory) Locate(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

func (d directory) list(_ context.Context, folder string, names span) (files []file, _ error) {
	found, err := readNames(d.Locate(folder), names)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range found {
		if len(files) == names.limit && names.limit > 0 {
			break
		}
		if info, err := os.Stat(d.Locate(path.Join(folder, name))); err == nil {
			files = append(files, file{name, info.Size(), info.IsDir()})
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, localdir.ExplainDenied(err)
		}
	}
	return files, localdir.ExplainDenied(err)
}

// readNames returns the sorted names of a span in dir. With a limit, it holds only a few times that many
// names. It returns more than the limit, to replace files that are deleted meanwhile.
func readNames(dir string, names span) (found []string, _ error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for err == nil {
		var batch []string
		batch, err = f.Readdirnames(pageFiles)
		found = append(found, slices.DeleteFunc(batch, func(name string) bool { return !names.has(name) })...)
		if names.limit > 0 && len(found) > 4*names.limit {
			slices.Sort(found)
			found = slices.Delete(found, 2*names.limit, len(found))
		}
	}
	if err != io.EOF {
		return nil, err
	}
	slices.Sort(found)
	return found, nil
}

func (d directory) put(_ context.Context, name string, size int64, write func(io.Writer) error) error {
	final := d.Locate(name)
	dir := filepath.Dir(final)
	if err := localdir.Make(dir); err != nil && !errors.Is(err, fs.ErrExist) {
		if _, statErr := os.Stat(string(d)); errors.Is(statErr, fs.ErrNotExist) {
			return fmt.Errorf("%s does not exist: is its disk mounted? If so, create it for the server's user: %w", d, err)
		}
		return localdir.ExplainDenied(err)
	}
	if err := checkAbsent(final); err != nil {
		return err
	}
	if err := checkSpace(dir, size); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, unfinishedPrefix) // mode 0600
	if err != nil {
		return localdir.ExplainDenied(err)
	}
	if err = write(localdir.WriteSteadily(f)); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = renameExclusive(f.Name(), final, os.Link)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	if written, err := osfile.FS.Open(final); err == nil { // so that the verification reads the disk
		osfile.DropCache(written)
		_ = written.Close() // it was only read
	}
	return localdir.Sync(dir)
}

// checkAbsent returns an error that wraps fs.ErrExist if the file exists.
func checkAbsent(name string) error {
	_, err := os.Lstat(name)
	if err == nil {
		return fs.ErrExist
	} else if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return localdir.ExplainDenied(err)
}

// renameExclusive renames a file unless the new name exists. That is atomic only with hard links,
// which SMB and FUSE often lack.
func renameExclusive(from, to string, link func(from, to string) error) error {
	if err := link(from, to); err == nil || isSameFile(from, to) { // NFS may repeat a link that has succeeded
		_ = os.Remove(from) // removeUnfinished tries again
		return nil
	} else if errors.Is(err, fs.ErrExist) {
		return fs.ErrExist
	}
	if err := checkAbsent(to); err != nil {
		return err
	}
	return os.Rename(from, to)
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Lstat(a)
	infoB, errB := os.Lstat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// checkSpace returns an error if size bytes would nearly fill the disk of dir.
func checkSpace(dir string, size int64) error {
	free, spare, known := localdir.Space(dir)
	if !known || free >= size+spare {
		return nil
	}
	need := "backups"
	if size > 0 {
		need = "the backup takes " + phrase.Bytes(size) + " and"
	}
	return fmt.Errorf("%s has %s free, but %s must leave %s: free some space, and keep fewer backups", dir,
		phrase.Bytes(free), need, phrase.Bytes(spare))
}

func (d directory) open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(d.Locate(name))
}

func (d directory) exists(_ context.Context, name string) (bool, error) {
	return isTaken(checkAbsent(d.Locate(name)))
}

// isTaken converts the result of checkAbsent into the results that Target.exists returns.
func isTaken(err error) (bool, error) {
	if errors.Is(err, fs.ErrExist) {
		return true, nil
	}
	return false, err
}

func (d directory) remove(_ context.Context, name string) error {
	if err := os.Remove(d.Locate(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d directory) removeUnfinished(ctx context.Context, folder string) error {
	files, err := d.list(ctx, folder, span{prefix: unfinishedPrefix})
	for _, f := range files {
		err = errors.Join(err, d.remove(ctx, path.Join(folder, f.name)))
	}
	return err
}

func (directory) removeVersions(context.Context, string) error { return nil }

func (directory) retainsDeleted(context.Context, string) (string, error) { return "", nil }

func (d directory) splitLast() (Target, string) {
	dir := filepath.Clean(string(d))
	if last := filepath.Base(dir); last == "." || last == ".." {
		if whole, err := filepath.Abs(dir); err == nil {
			dir = whole
		}
	}
	_, name := filepath.Split(dir)
	return directory(filepath.Dir(dir)), name
}

func (directory) close() {}
