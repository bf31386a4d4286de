package main

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"time"
)

// The linker sets these with the flags that tools/version.sh prints.
var linkedVersion, linkedCommit, linkedTime, linkedModified string

// pseudoVersion matches the commit at the end of a Go pseudo-version.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// buildInfo identifies a build of the program.
type buildInfo struct {
	Version  string `json:"version"`  // "devel" when neither version nor commit is known
	Revision string `json:"revision"` // commit, empty when unknown
	Modified bool   `json:"modified"` // the work tree had changes
	Time     string `json:"time"`     // of the commit, RFC 3339, empty when unknown
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// readBuildInfo returns the running program's build information.
func readBuildInfo() buildInfo {
	b := buildInfo{Version: "devel", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok {
		b.fill(info)
	}
	b.override(buildInfo{Version: linkedVersion, Revision: linkedCommit, Time: linkedTime, Modified: linkedModified == "true"})
	return b
}

// override applies the values given to the linker. A build that has only a commit gets
// a version made of it, because nodes and metrics report the version alone.
func (b *buildInfo) override(linked buildInfo) {
	if linked.Revision != "" && linked.Revision != b.Revision {
		b.Version, b.Revision, b.Time, b.Modified = "devel", linked.Revision, linked.Time, linked.Modified
	}
	switch {
	case linked.Version != "":
		b.Version = strings.TrimPrefix(linked.Version, "v")
	case b.Version == "devel" && b.Revision != "":
		b.Version = "0.0.0-"
		if at, err := time.Parse(time.RFC3339, b.Time); err == nil {
			b.Version += at.Format("20060102150405-")
		}
		b.Version += b.shortRevision()
		if b.Modified {
			b.Version += "+dirty"
		}
	}
}

func (b buildInfo) shortRevision() string { return b.Revision[:min(len(b.Revision), 12)] }

// fill copies the version and commit recorded by the Go toolchain.
func (b *buildInfo) fill(info *debug.BuildInfo) {
	if v := info.Main.Version; v != "" && v != "(devel)" {
		b.Version = strings.TrimPrefix(v, "v")
	}
	if m := pseudoVersion.FindStringSubmatch(b.Version); m != nil {
		b.Revision = m[1] // `go install ...@commit` records it nowhere else
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		case "vcs.time":
			b.Time = s.Value
		}
	}
}

// String formats the build on one line.
func (b buildInfo) String() string {
	s := "harepost " + b.Version
	if !strings.Contains(b.Version, b.shortRevision()) { // a pseudo-version has it
		s += " " + b.shortRevision()
		if b.Modified {
			s += "+changes"
		}
	}
	if b.Time != "" {
		s += " of " + b.Time
	}
	return fmt.Sprintf("%s (%s, %s)", s, b.Go, b.Platform)
}

// versionCmd implements "harepost version".
type versionCmd struct {
	JSON bool `name:"json" env:"HAREPOST_JSON" help:"Print JSON."`
}

// Run prints the version.
func (c *versionCmd) Run(sh *shell) error {
	b := readBuildInfo()
	if c.JSON {
		return printJSON(sh.out, b)
	}
	fmt.Fprintln(sh.out, b)
	return nil
}
