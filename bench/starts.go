package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/osfile"
)

// MeasureStarts stops or kills the testbed's engine, and measures how long each system takes to
// become ready on a copy of its data, once per round. It then restarts the engine.
func (s *Session) MeasureStarts(ctx context.Context, st *Testbed, at report.Load, kill bool) error {
	if err := st.stopEngine(kill); err != nil {
		return err
	}
	for number := 1; number <= s.Options.Rounds; number++ {
		for _, name := range inOrder(s.Options.Systems, number) {
			values, err := startOnCopy(ctx, s.Options.For(name), name, st.dir)
			if err != nil {
				return fmt.Errorf("%s, %s, round %d: %w", name, at, number, err)
			}
			s.Report.Rounds = append(s.Report.Rounds, report.Round{System: name, Load: at, Number: number, Values: values})
			s.Progress.Line("%s, %s, round %d: ready after %.0f ms", name, at, number, values[report.StartTime])
		}
	}
	return st.resumeEngine(ctx)
}

// startOnCopy starts an engine on a copy of a testbed's directory and kills it when it is ready.
func startOnCopy(ctx context.Context, o Options, name, from string) (values map[string]float64, err error) {
	dir, err := os.MkdirTemp(o.Dir, "bench-*")
	if err != nil {
		return nil, fmt.Errorf("bench: create a data directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := copyData(from, dir); err != nil {
		return nil, fmt.Errorf("bench: copy the data directory: %w", err)
	}
	began := clock.Now()
	engine, err := system.StartEngine(ctx, name, o.Config(), 0, dir)
	if err != nil {
		return nil, err
	}
	values = map[string]float64{report.StartTime: Millis(clock.Now().Sub(began))}
	metrics, err := engine.Metrics(ctx)
	CopyGauges(values, metrics)
	return values, errors.Join(err, engine.Kill())
}

// copyData copies a directory. Pebble's tables never change, so it links them where it can. The
// other files are synced, so that the measured start does not wait for their writes.
func copyData(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(target, 0o700)
		case filepath.Ext(name) == ".sst" && os.Link(source, target) == nil:
			return nil
		}
		return vfs.Copy(osfile.FS, source, target)
	})
}
