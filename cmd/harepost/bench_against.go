package main

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
)

// comparisonFlags are the common flags of scenarios that can measure another build beside
// the engine.
type comparisonFlags struct {
	benchFlags   `embed:""`
	Against      string   `name:"against" placeholder:"PATH" help:"Another build of harepost, such as the last release. It is measured like the engine, in the same rounds, and the report has the ratio of the two. The default of --rounds is then 4, after which the order of the rounds has favoured neither."`
	AgainstFlags []string `name:"against-flag" sep:"none" placeholder:"FLAG" help:"A flag for serve of that build, instead of all --engine-flag, where it does not have those; may be repeated. Empty: none."`
}

// options are the flags in bench's words. It returns an error if --against does not name
// another build.
func (f *comparisonFlags) options(sh *terminal.Shell) (bench.Options, error) {
	o := f.benchFlags.options(sh)
	o.AgainstFlags = f.AgainstFlags
	if f.Against == "" {
		return o, nil
	}
	versions, err := otherBuild(f.Against)
	if err != nil {
		return o, err
	}
	path := f.Against
	if filepath.Base(path) == path {
		path = "." + string(filepath.Separator) + path // it is a file here, not one in PATH
	}
	o.Against = &report.Program{Path: path, Versions: versions}
	return o, nil
}

// programPath is the package that harepost is built from.
const programPath = "github.com/harepost/harepost/cmd/harepost"

// otherBuild returns the version of the harepost program at path. It returns an error if
// the file is anything else, or the running program. It does not run the file.
func otherBuild(path string) (v report.Versions, err error) {
	file, err := os.Stat(path)
	if err != nil {
		return v, exit.Usagef("--against: %w", err)
	}
	if !file.Mode().IsRegular() || file.Mode()&0o111 == 0 {
		return v, exit.Usagef("--against: %s is not an executable file", path)
	}
	info, err := buildinfo.ReadFile(path)
	if err == nil && info.Path != programPath {
		err = fmt.Errorf("it is built from %s", info.Path)
	}
	if err != nil {
		return v, exit.Usagef("--against: %s is not a build of harepost: %w", path, err)
	}
	for _, s := range info.Settings {
		if s.Key == "GOOS" && s.Value != runtime.GOOS || s.Key == "GOARCH" && s.Value != runtime.GOARCH {
			return v, exit.Usagef("--against: %s is built for %s, this program for %s/%s", path, s.Value, runtime.GOOS, runtime.GOARCH)
		}
	}
	if self, err := os.Executable(); err == nil {
		if running, err := os.Stat(self); err == nil && os.SameFile(file, running) {
			return v, exit.Usagef("--against: %s is the running program itself: name another build", path)
		}
	}
	b := version.Info{Version: "devel", Go: info.GoVersion}
	b.Fill(info)
	return versionsOf(b), nil
}
