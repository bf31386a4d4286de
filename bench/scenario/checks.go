package scenario

import (
	"errors"
	"fmt"
	"slices"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/tcp"
)

// engineOnly rejects --url and --systems for scenarios that must start their own engine.
func engineOnly(o *bench.Options) error {
	if o.URL != "" || len(o.Systems) > 0 && !slices.Equal(o.Systems, []string{report.Engine}) {
		return errors.New("bench: this scenario measures an engine that it starts itself: remove --url and --systems")
	}
	o.Systems = []string{report.Engine}
	return nil
}

// buildsOnly is like engineOnly, but also accepts the build of --against.
func buildsOnly(o *bench.Options) error {
	if o.URL != "" {
		return errors.New("bench: this scenario measures an engine that it starts itself: remove --url")
	}
	o.DefaultSystems(report.Engine)
	for _, name := range o.Systems {
		if name != report.Engine && name != report.Against {
			return fmt.Errorf("bench: this scenario cannot measure the system %q: remove --systems", name)
		}
	}
	return nil
}

// checkDescriptors returns an error unless a process may open that many sockets. flag reduces them.
func checkDescriptors(sockets int, flag string) error {
	const otherFiles = 512
	if limit, known := tcp.OpenFileLimit(); known && limit < uint64(sockets+otherFiles) {
		return fmt.Errorf("a process may open %d files, and the receiver needs %d: raise the hard limit (ulimit -Hn), or lower %s", limit, sockets+otherFiles, flag)
	}
	return nil
}

// atLeast returns an error if a value that is derived from flags is below limit.
func atLeast(flags string, value, limit float64) error {
	if !(value >= limit) {
		return fmt.Errorf("bench: %s is %g, want at least %g", flags, value, limit)
	}
	return nil
}
