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
type Target interface {
	// Locate returns the path or URL of a file or folder, or of the target for "". It has no secret.
	Locate(name string) string

	// list returns the files and folders that are directly in folder, and begin with prefix.
	list(ctx context.Context, folder, prefix string) ([]file, error)

	// put stores what write writes, which is about size bytes. The file appears only when it is whole.
	put(ctx context.Context, name string, size int64, write func(io.Writer) error) error

	// open reads a file. Its errors never look like a truncated file.
	open(ctx context.Context, name string) (io.ReadCloser, error)

	// remove deletes a file, if it exists.
	remove(ctx context.Context, name string) error

	// removeUnfinished frees the space of puts into folder that a crash has ended.
	removeUnfinished(ctx context.Context, folder string) error
}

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
