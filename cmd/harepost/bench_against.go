package main

import (
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
)

// benchAgainstCmd is like benchScenarioCmd, for scenarios that can also measure another build.
type benchAgainstCmd[S any] struct {
	Scenario     S        `embed:""`
	Against      string   `name:"against" placeholder:"PATH" help:"Also measure another build of harepost, such as the last release, and report the ratio. --rounds then defaults to 4, so that the order favours neither build."`
	AgainstFlags []string `name:"against-flag" sep:"none" placeholder:"FLAG" help:"Flag for the other build's serve, replacing all --engine-flag values; may be repeated. An empty value passes no flags."`
}

// Run checks the other build, measures and prints the report.
func (c *benchAgainstCmd[S]) Run(sh *terminal.Shell) error {
	s := any(&c.Scenario).(bench.Scenario)
	s.Common().AgainstFlags = c.AgainstFlags
	if path := c.Against; path != "" {
		versions, err := otherBuild(path)
		if err != nil {
			return err
		}
		if filepath.Base(path) == path {
			path = "." + string(filepath.Separator) + path // do not search PATH
		}
		s.Common().Against = &report.Program{Path: path, Versions: versions}
	}
	return runScenario(sh, s)
}

// programPath is the package that harepost is built from.
const programPath = "github.com/harepost/harepost/cmd/harepost"

// otherBuild returns the version of the harepost program at path. It returns an error if
// the file is anything else, or the running program. It runs the file only after these checks.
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
	// The toolchain records neither the version number nor the values given to the linker.
	var b version.Info
	text, err := exec.Command(path, "version", "--json").Output()
	if err == nil {
		err = json.Unmarshal(text, &b)
	}
	if err != nil {
		return v, fmt.Errorf("--against: read the version of %s: %w", path, err)
	}
	return versionsOf(b), nil
}
