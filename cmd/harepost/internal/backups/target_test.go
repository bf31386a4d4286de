package backups

import (
	"io"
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
		"s3://bucket?region=a#hunter2":            "malformed",
		"s3://bucket?region=a&region=b":           "region twice",
		"s3://bucket/" + strings.Repeat("x", 800): "the limit is 800",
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
