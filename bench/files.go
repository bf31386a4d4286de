package bench

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/harepost/harepost/bench/report"
)

// prepareFiles creates the run's directories, and checks that its results can be written.
func (o *Options) prepareFiles() error {
	if err := prepareDir(o.Dir); err != nil {
		return fmt.Errorf("bench: create --dir: %w: name a writable directory on the disk to measure, such as /data in the image", err)
	}
	if o.ProfileDir != "" {
		if err := prepareDir(o.ProfileDir); err != nil {
			return fmt.Errorf("bench: create --profile-dir: %w", err)
		}
	}
	return errors.Join(checkWritable("--output", o.Output), checkWritable("--html", o.HTML))
}

// prepareDir creates dir, and checks that scenarios can create their own directories in it.
func prepareDir(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	probe, err := os.MkdirTemp(dir, "bench-*")
	if err != nil {
		return err
	}
	return os.Remove(probe)
}

// checkWritable returns an error if a flag names a file that cannot be written. It changes no file.
func checkWritable(flag, path string) error {
	info, statErr := os.Stat(path)
	if path == "" || statErr == nil && info.Mode()&fs.ModeNamedPipe != 0 {
		return nil // a pipe's reader would take the check for an empty report
	}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		defer os.Remove(path)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o666)
	if err != nil {
		return fmt.Errorf("bench: %s: %w: name a file in a writable directory", flag, err)
	}
	return f.Close()
}

// write writes the report to w and to the files that the options name.
func (o *Options) write(r *report.Report, w io.Writer) error {
	text := r.WriteText
	if o.JSON {
		text = r.WriteJSON
	}
	err := text(w)
	details := "add --html FILE for all metrics with plots, or --output FILE for JSON"
	if o.Output != "" {
		err = errors.Join(err, writeFile(o.Output, r.WriteJSON))
		details = "written to " + o.Output
	}
	if o.HTML != "" {
		err = errors.Join(err, writeFile(o.HTML, r.WriteHTML))
		details = "written to " + strings.TrimSuffix(o.HTML+" and "+o.Output, " and ")
	}
	if err == nil && !o.JSON {
		_, err = fmt.Fprintln(w, "details    ", details)
	}
	return err
}

func writeFile(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}
