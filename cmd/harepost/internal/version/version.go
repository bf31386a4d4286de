package version

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/timezone"
)

// number is the version of this source: the first heading of CHANGELOG.md.
const number = "0.12.0"

// archivedCommit is replaced with the commit by `git archive`; see .gitattributes.
const archivedCommit = "$Format:%H$"

// The linker sets these with the flags that tools/version.sh prints.
var linkedVersion, linkedCommit, linkedTime, linkedModified string

// pseudoVersion matches the commit at the end of a Go pseudo-version.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// Info identifies a build of the program.
type Info struct {
	Version  string `json:"version"`  // "1.2.0" for a release, otherwise "1.2.0+COMMIT"
	Revision string `json:"revision"` // commit, empty when unknown
	Modified bool   `json:"modified"` // the work tree had changes
	Time     string `json:"time"`     // of the commit, RFC 3339, empty when unknown
	Go       string `json:"go"`
	Platform string `json:"platform"`

	// Only the command sets these, because they depend on the machine.
	ZoneRules       string `json:"zone_rules"`        // such as "2026f"
	ZoneRulesOrigin string `json:"zone_rules_origin"` // "built-in" or "machine"
}

// Read returns the running program's build information.
func Read() Info {
	b := Info{Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok {
		b.fill(info)
	}
	linked := Info{Version: linkedVersion, Revision: linkedCommit, Time: linkedTime, Modified: linkedModified == "true"}
	if linked.Revision == "" && !strings.HasPrefix(archivedCommit, "$") {
		linked.Revision = archivedCommit
	}
	b.override(linked)
	return b
}

// override applies the values given to the linker. The version of a build that is not a release
// includes the commit, because cluster nodes and backups report the version alone.
func (b *Info) override(linked Info) {
	if linked.Revision != "" && linked.Revision != b.Revision {
		b.Version, b.Revision, b.Time, b.Modified = "", linked.Revision, linked.Time, linked.Modified
	}
	switch {
	case linked.Version != "":
		b.Version = strings.TrimPrefix(linked.Version, "v")
	case b.Version == "":
		b.Version = number + "+" + cmp.Or(b.shortRevision(), "unknown")
		if b.Modified {
			b.Version += ".dirty"
		}
	}
}

func (b Info) shortRevision() string { return b.Revision[:min(len(b.Revision), 12)] }

// fill copies the release tag and the commit recorded by the Go toolchain.
func (b *Info) fill(info *debug.BuildInfo) {
	v := info.Main.Version
	if m := pseudoVersion.FindStringSubmatch(v); m != nil {
		b.Revision = m[1] // `go install ...@commit` records it nowhere else
	} else if v != "(devel)" && !strings.HasSuffix(v, "+dirty") {
		b.Version = strings.TrimPrefix(v, "v")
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
	if !strings.Contains(b.Version, b.shortRevision()) {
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

// Help returns the text that kong shows below the usage line.
func (c *Cmd) Help() string {
	return `A release has a version such as 1.2.0. Another commit has the newest release's number and the commit, as in 1.2.0+0123456789ab, and .dirty if there were uncommitted changes. Without git's data, as with "go run", the version ends in +unknown.

To set them yourself, pass VERSION and COMMIT to make, or as build arguments of the image.`
}

// Run prints the version. Scripts take the second word of the output, so it stays one line.
func (c *Cmd) Run(sh *terminal.Shell) error {
	b, rules := Read(), timezone.Current()
	b.ZoneRules, b.ZoneRulesOrigin = rules.Version, rules.Origin
	for _, problem := range rules.Problems {
		fmt.Fprintln(sh.Err, "warning:", problem)
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, b)
	}
	fmt.Fprintf(sh.Out, "%s, zone rules %s (%s)\n", b, rules.Version, cmp.Or(rules.Path, rules.Origin))
	return nil
}
