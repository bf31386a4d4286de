package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// A Target is a place for backups. Its names are relative to it, and have slashes.
// Several goroutines may use it concurrently.
type Target interface {
	// Locate returns the path or URL of a file or folder, or of the target for "". It has no secret.
	Locate(name string) string

	// list returns the files and folders that are directly in folder, and begin with prefix.
	list(ctx context.Context, folder, prefix string) ([]file, error)

	// put stores what write writes, which is about size bytes; 0 stands for a small file. The file appears
	// only when it is whole. If the name exists, the error wraps fs.ErrExist and the old file stays.
	put(ctx context.Context, name string, size int64, write func(io.Writer) error) error

	// open reads a file. Its errors never look like a truncated file, and wrap fs.ErrNotExist for a missing one.
	open(ctx context.Context, name string) (io.ReadCloser, error)

	// exists reports whether a file exists. In a bucket, that is cheaper than a listing.
	exists(ctx context.Context, name string) (bool, error)

	// remove deletes a file or an empty folder, if it exists.
	remove(ctx context.Context, name string) error

	// removeUnfinished frees the space of puts directly into folder that a crash has ended.
	removeUnfinished(ctx context.Context, folder string) error

	// removeVersions deletes the versions that earlier deletions have left directly in folder.
	// It does nothing without DeleteVersions.
	removeVersions(ctx context.Context, folder string) error

	// retainsDeleted returns sentences for the operator if removed files stay in the target, or "".
	// It is cheap to call. With an error, the advice is still the best that is known. The advice also
	// covers the heartbeats in beatFolder, unless that is empty.
	retainsDeleted(ctx context.Context, beatFolder string) (advice string, err error)

	// splitLast implements parentOf.
	splitLast() (parent Target, name string)

	// close drops idle connections. The target stays usable.
	close()
}

// parentOf returns the target one level up, and the name of t in it. At a root, that is t and "".
// The two share their connections, so closing either is enough.
func parentOf(t Target) (parent Target, name string) { return t.splitLast() }

// A file is an item of a listing.
type file struct {
	name     string // without its folder
	bytes    int64
	isFolder bool
}

// maxTargetBytes leaves space for the names of backups within S3's 1,024 bytes.
const maxTargetBytes = 800

// The single slash and the missing colon are typing errors, which must not become directories.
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
