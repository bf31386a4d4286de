package version

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// The linker sets these with the flags that tools/version.sh prints.
var linkedVersion, linkedCommit, linkedTime, linkedModified string

// pseudoVersion matches the commit at the end of a Go pseudo-version.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// Info identifies a build of the program.
type Info struct {
	Version  string `json:"version"`  // "devel" when neither version nor commit is known
	Revision string `json:"revision"` // commit, empty when unknown
	Modified bool   `json:"modified"` // the work tree had changes
	Time     string `json:"time"`     // of the commit, RFC 3339, empty when unknown
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// Read returns the running program's build information.
func Read() Info {
	b := Info{Version: "devel", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok {
		b.Fill(info)
	}
	b.override(Info{Version: linkedVersion, Revision: linkedCommit, Time: linkedTime, Modified: linkedModified == "true"})
	return b
}

// override applies the values given to the linker. A build that has only a commit gets
// a version made of it, because nodes and metrics report the version alone.
func (b *Info) override(linked Info) {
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

func (b Info) shortRevision() string { return b.Revision[:min(len(b.Revision), 12)] }

// Fill copies the version and commit recorded by the Go toolchain.
func (b *Info) Fill(info *debug.BuildInfo) {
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
func (b Info) String() string {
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

// Cmd implements "harepost version".
type Cmd struct {
	JSON bool `name:"json" env:"HAREPOST_JSON" help:"Print JSON."`
}

// Run prints the version.
func (c *Cmd) Run(sh *terminal.Shell) error {
	b := Read()
	if c.JSON {
		return terminal.PrintJSON(sh.Out, b)
	}
	fmt.Fprintln(sh.Out, b)
	return nil
}
