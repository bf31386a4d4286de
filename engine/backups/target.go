package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// A Target is a place for backups: a directory, or a prefix in an S3 bucket. File names are relative to
// the target, and use forward slashes. Several goroutines may use a Target concurrently.
type Target interface {
	// Locate returns the path or URL of a file or folder, or of the target itself for "". The result
	// contains no secret.
	Locate(name string) string

	// list returns the files and folders that are directly in folder, and whose names are in the span.
	// Files are in the order of their names.
	list(ctx context.Context, folder string, names span) ([]file, error)

	// put stores the output of write as a file. size is the approximate number of bytes, or 0 for a
	// small file. The file appears only when it is complete. If the name exists, the error wraps
	// fs.ErrExist and the old file is kept.
	put(ctx context.Context, name string, size int64, write func(io.Writer) error) error

	// open opens a file for reading. The error for a missing file wraps fs.ErrNotExist. A failure of
	// the target never causes an error that could be mistaken for a truncated file.
	open(ctx context.Context, name string) (io.ReadCloser, error)

	// exists reports whether a file exists. In a bucket, that is cheaper than a listing.
	exists(ctx context.Context, name string) (bool, error)

	// remove deletes a file or an empty folder, if it exists.
	remove(ctx context.Context, name string) error

	// removeUnfinished deletes the remains of puts that a crash has interrupted, in folder but not in
	// its subfolders.
	removeUnfinished(ctx context.Context, folder string) error

	// removeVersions deletes the versions that earlier deletions have left directly in folder.
	// It does nothing without DeleteVersions.
	removeVersions(ctx context.Context, folder string) error

	// retainsDeleted returns advice for the operator if the target keeps deleted files, as a versioned
	// bucket does, and "" otherwise. It is cheap to call. If it returns an error, the advice is based
	// on the last known settings and can still be used. The advice also covers the heartbeats in
	// beatFolder, unless beatFolder is empty.
	retainsDeleted(ctx context.Context, beatFolder string) (advice string, err error)

	// splitLast implements parentOf.
	splitLast() (parent Target, name string)

	// close drops idle connections. The target stays usable.
	close()
}

// parentOf returns the target one level up, and the name of t in it. If t is a root, it returns t and
// "". The two targets share their connections, so closing either is enough.
func parentOf(t Target) (parent Target, name string) { return t.splitLast() }

// A span selects the names of a listing. Its zero value selects all names.
type span struct {
	prefix string // they begin with this
	after  string // they are greater than this
	limit  int    // if not 0, only this many, beginning with the smallest
}

func (s span) has(name string) bool { return strings.HasPrefix(name, s.prefix) && name > s.after }

// A file is an item of a listing.
type file struct {
	name     string // without its folder
	bytes    int64
	isFolder bool
}

// maxTargetBytes leaves space for the names of backups within S3's 1,024 bytes.
const maxTargetBytes = 800

// urlStart matches the beginning of a URL. It also matches the typing errors "s3:/" and "s3//", which
// must not be taken for directory names.
var urlStart = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+]+://|(?i:s3)(:|//))`)

// IsURL reports whether text is meant as a URL rather than a path.
func IsURL(text string) bool { return urlStart.MatchString(strings.TrimSpace(text)) }

// ParseTarget returns the directory or bucket that text names. It reads a bucket's settings from the
// environment, and makes no request.
func ParseTarget(text string) (Target, error) {
	switch {
	case len(text) > maxTargetBytes:
		return nil, fmt.Errorf("it has %d bytes; the limit is %d", len(text), maxTargetBytes)
	case strings.TrimSpace(text) == "":
		return nil, errors.New("it is empty; give a directory, or a URL such as s3://bucket/prefix")
	case text == "~" || strings.HasPrefix(text, "~/"):
		return nil, fmt.Errorf("it is %q, but only a shell expands ~; write the whole path", text)
	case IsURL(text):
		return parseBucket(strings.TrimSpace(text))
	}
	return directory(text), nil
}
