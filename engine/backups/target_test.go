package backups

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func TestParseTargetReadsURLsAndExplainsMistakes(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL", "")
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	for text, want := range map[string]string{
		"s3://bucket":                          "s3://bucket/x",
		" S3://bucket//a b/c%20/\r\n":          "s3://bucket/a b/c%20/x",
		"s3://bucket/a?endpoint=http://h:1/":   "s3://bucket/a/x?endpoint=http://h:1/",
		"s3://bucket/ops@example?region=north": "s3://bucket/ops@example/x?region=north",

		"s3:/bucket":                              "s3://BUCKET/PREFIX",
		"s3//bucket":                              "s3://BUCKET/PREFIX",
		"https://key:hunter2@host/bucket":         "?endpoint=",
		"s3://key:hunter2/more@bucket":            "must not have credentials",
		"s3://host:9000/bucket":                   "not the name of a bucket",
		"s3://":                                   "not the name of a bucket",
		"s3://bucket?secret=hunter2":              `the parameter "secret"`,
		"s3://bucket?endpoint=host:9000":          `endpoint is "host:9000"`,
		"s3://bucket?endpoint=http://k:hunter2@h": "must not have credentials",
		"s3://bucket?endpoint=http://h%23hunter2": "a query or a fragment",
		"s3://bucket?endpoint=http://h?k=hunter2": "a query or a fragment",
		"s3://bucket?endpoint=http://h/bucket/":   "remove /bucket from it",
		"s3://bucket?addressing=dns":              "write addressing=virtual",
		"s3://bucket?sse=aes":                     "write sse=AES256 or sse=aws:kms",
		"s3://bucket?sse-kms-key-id=k":            "needs sse=aws:kms",
		"s3://bucket?region=a#hunter2":            "malformed",
		"s3://bucket?region=a&region=b":           "region twice",
		"s3://bucket/" + strings.Repeat("x", 800): "the limit is 800",

		"s3://bucket?sse=aws:kms&sse-kms-key-id=k%0A":          "sse-kms-key-id has a space",
		"s3://bucket?endpoint=http://[::1]&addressing=virtual": "::1 is an address",

		" ":         "it is empty",
		"~/backups": "write the whole path",
	} {
		target, err := ParseTarget(text)
		if err == nil {
			must.Equal(t, text, target.Locate("x"), want)
		} else if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.40q: %v; want %q", text, err, want)
		}
	}
}

func TestBucketWithoutCredentialsSaysWhatToSet(t *testing.T) {
	for _, name := range strings.Fields(`ACCESS_KEY_ID SECRET_ACCESS_KEY SHARED_CREDENTIALS_FILE WEB_IDENTITY_TOKEN_FILE
		CONTAINER_CREDENTIALS_FULL_URI CONTAINER_CREDENTIALS_RELATIVE_URI`) {
		t.Setenv("AWS_"+name, "")
	}
	t.Setenv("HOME", t.TempDir())
	b, err := parseBucket("s3://bucket?endpoint=http://127.0.0.1:9")
	must.NoError(t, err)
	for id, want := range map[string]string{"": "there are no credentials", "key": "set both"} {
		t.Setenv("AWS_ACCESS_KEY_ID", id)
		if _, err := b.findCredentials(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the key %q: %v; want %q", id, err, want)
		}
	}
}

func TestDirectoryRefusesABackupThatWouldFillItsDisk(t *testing.T) {
	err := directory(t.TempDir()).put(t.Context(), "store-a/huge", 1<<60, func(io.Writer) error {
		t.Error("the backup is written")
		return nil
	})
	if err == nil || !strings.Contains(err.Error(), "free some space") {
		t.Errorf("the error is %v", err)
	}
}

func putString(t *testing.T, target Target, name, content string) error {
	return target.put(t.Context(), name, 0, func(w io.Writer) error {
		_, err := io.WriteString(w, content)
		return err
	})
}

func checkErrorHas(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("the error is %v; want %q", err, part)
		}
	}
}

// checkTargetPromises tests what the comments of Target promise, with a small and a large file.
func checkTargetPromises(t *testing.T, target Target) {
	t.Helper()
	const name = "folder/ü + 1"
	ctx := t.Context()
	for _, content := range []string{"small", twoParts()} {
		_, err := target.open(ctx, name)
		must.Equal(t, "a missing file is reported", errors.Is(err, fs.ErrNotExist), true)
		must.NoError(t, putString(t, target, name, content))
		for _, other := range []string{content, "other"} {
			must.Equal(t, "the error of a second put", putString(t, target, name, other), fs.ErrExist)
		}
		r, err := target.open(ctx, name)
		must.NoError(t, err)
		data, err := io.ReadAll(r)
		must.NoError(t, errors.Join(err, r.Close()))
		must.Equal(t, "the first content stays", string(data) == content, true)
		files, err := target.list(ctx, "folder", span{})
		must.NoError(t, err)
		must.Equal(t, "the files", files, []file{{name: "ü + 1", bytes: int64(len(content))}})
		must.NoError(t, errors.Join(target.removeUnfinished(ctx, "folder"), target.remove(ctx, name), target.remove(ctx, name), target.remove(ctx, "folder")))
	}
	for _, name := range []string{"d", "b", "a", "c"} {
		must.NoError(t, putString(t, target, "page/"+name, ""))
	}
	page, err := target.list(ctx, "page", span{after: "a", limit: 2})
	must.Equal(t, "a page", []any{page, err}, []any{[]file{{name: "b"}, {name: "c"}}, nil})
	for _, name := range []string{"page/a", "page/b", "page/c", "page/d", "page"} {
		must.NoError(t, target.remove(ctx, name))
	}
	files, err := target.list(ctx, "", span{})
	must.NoError(t, err)
	must.Equal(t, "the files at the end", files, nil)
}

func TestDirectoryKeepsThePromisesOfATarget(t *testing.T) {
	checkTargetPromises(t, directory(t.TempDir()))
}

func TestDirectoryNoticesAWriterDuringItsPut(t *testing.T) {
	d := directory(t.TempDir())
	err := d.put(t.Context(), "x", 0, func(io.Writer) error { return putString(t, d, "x", "first") })
	files, _ := d.list(t.Context(), "", span{})
	must.Equal(t, "the error, and the files", []any{errors.Is(err, fs.ErrExist), files}, []any{true, []file{{name: "x", bytes: 5}}})
}

func TestRenameExclusiveWorksWithoutHardLinksAndWithARepeatedLink(t *testing.T) {
	for _, link := range []func(from, to string) error{
		func(_, _ string) error { return errors.ErrUnsupported },
		func(from, to string) error { return errors.Join(os.Link(from, to), fs.ErrExist) },
	} {
		d := directory(t.TempDir())
		for _, want := range []error{nil, fs.ErrExist} {
			must.NoError(t, putString(t, d, "from", ""))
			must.Equal(t, "the error", renameExclusive(d.Locate("from"), d.Locate("to"), link), want)
		}
	}
}

func TestParentOfSplitsOffTheLastName(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for text, want := range map[string][2]string{
		"s3://bucket/a/b/?region=r": {"s3://bucket/a?region=r", "b"},
		"s3://bucket/a":             {"s3://bucket", "a"},
		"s3://bucket":               {"s3://bucket", ""},
		"a/b/":                      {"a", "b"},
		"a":                         {".", "a"},
		".":                         {filepath.Dir(dir), filepath.Base(dir)},
		"/":                         {filepath.FromSlash("/"), ""},
	} {
		target, err := ParseTarget(text)
		must.NoError(t, err)
		parent, name := parentOf(target)
		must.Equal(t, text, [2]string{parent.Locate(""), name}, want)
	}
}

// An unmounted disk leaves a mount point in which the server cannot create its directory.
func TestMissingDirectoryThatCannotBeCreatedAsksForItsDisk(t *testing.T) {
	mountPoint := filepath.Join(t.TempDir(), "backup")
	if err := os.Symlink("nowhere", mountPoint); err != nil { // unlike a mode, this stops root too
		t.Skip("no symbolic links:", err)
	}
	err := directory(filepath.Join(mountPoint, "harepost")).put(t.Context(), "store/file", 0, func(io.Writer) error { return nil })
	if err == nil || !strings.Contains(err.Error(), "is its disk mounted?") {
		t.Errorf("the error is %v", err)
	}
}
