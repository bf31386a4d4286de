package server

import (
	"io"
	"strings"
	"testing"
)

func TestWrongBackupFlagsAreExplained(t *testing.T) {
	for flag, want := range map[string]string{
		"--backup-to=data/backups":     "is inside --data-dir",
		"--backup-to=./data/":          "is inside --data-dir",
		"--backup-to=gs://bucket":      "--backup-to: it must be a directory or s3://",
		"--backup-schedule=24h":        `--backup-schedule "24h": it must have 5 fields`,
		"--backup-keep-last=0":         "--backup-keep-last must be from 1 to 10000, not 0",
		"--backup-keep-weeks=-1":       "--backup-keep-weeks must be from 0",
		"--backup-schedule=0 0 30 2 *": "it would never run",
	} {
		if _, err := mustParseServe(t, "--data-dir", "data", flag).Load(io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", flag, err, want)
		}
	}
	if _, err := mustParseServe(t, "--data-dir", "data", "--backup-to", "data-backups").Load(io.Discard); err != nil {
		t.Errorf("a directory beside the data: %v", err)
	}
}
