package commands

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/weburl"
)

// StatusCmd implements "harepost status".
type StatusCmd struct {
	remote.AccountFlags `embed:""`
	Strict              bool `name:"strict" help:"Exit with status 1 for warnings too."`
}

// Help returns the text that kong shows below the usage line.
func (c *StatusCmd) Help() string {
	return `An API key shows its account, the admin token all accounts or the one of --account-id. Without either, only the server is checked.

An error is the server's own trouble, such as a full disk or an unreachable node. A warning is a receiver's, such as a failing endpoint or dead letters, or something that will need attention, such as a key that expires.

Exit status: 0 if there is no error, 1 if there is one, 5 if the server does not respond, 10 if it refuses a key or token.`
}

// A StatusReport is the result of "harepost status".
type StatusReport struct {
	Server      statusServer `json:"server"`
	Credentials []credential `json:"credentials"`
	LastDay     *statusDay   `json:"last_day"` // nil if no credential may read it
	Findings    []finding    `json:"findings"`
	Unchecked   []string     `json:"unchecked"` // what the credentials or the server's version do not show

	Backups *statusBackups `json:"backups,omitempty"` // nil unless the server schedules them
}

type statusServer struct {
	URL     string `json:"url"`
	Version string `json:"version,omitempty"`
	Node    string `json:"node,omitempty"`

	ZoneRules string `json:"zone_rules,omitempty"`
}

type statusDay struct {
	AccountID string `json:"account_id,omitempty"` // empty: all accounts
	Accepted  int64  `json:"accepted"`
	Delivered int64  `json:"delivered"`
	Failed    int64  `json:"failed"`
	Pending   int64  `json:"pending"`
}

// The severities of findings.
const (
	severityError   = "error"
	severityWarning = "warning"
)

// A finding is one thing that is wrong.
type finding struct {
	Severity string `json:"severity"`
	Check    string `json:"check"`
	Text     string `json:"text"`
	Command  string `json:"command,omitempty"` // shows more, or helps
}

// Run checks the server and prints the report.
func (c *StatusCmd) Run(sh *terminal.Shell, parsed *kong.Context) error {
	s := &survey{ctx: sh.Ctx, flags: c.AccountFlags, now: time.Now()}
	s.StatusReport = StatusReport{statusServer{URL: weburl.Mask(c.URL)}, []credential{}, nil, []finding{}, []string{}, nil}
	if err := s.run(parsed); err != nil {
		return err
	}
	slices.SortStableFunc(s.Findings, func(a, b finding) int { return cmp.Compare(a.Severity, b.Severity) })
	if c.JSON {
		if err := terminal.PrintJSON(sh.Out, s.StatusReport); err != nil {
			return err
		}
	} else {
		s.print(sh.Out)
	}
	switch {
	case slices.ContainsFunc(s.Credentials, func(c credential) bool { return c.Refused }):
		return exit.With(exit.NotAllowed, nil)
	case slices.ContainsFunc(s.Findings, func(f finding) bool { return c.Strict || f.Severity == severityError }):
		return exit.With(exit.Failed, nil)
	}
	return nil
}

func (s *survey) print(w io.Writer) {
	p := terminal.PainterFor(w)
	row := func(label string, parts ...string) {
		parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
		fmt.Fprintf(w, "%s %s\n", p.Dim(fmt.Sprintf("%-14s", label)), terminal.Printable(strings.Join(parts, ", ")))
	}
	row("server", s.Server.URL, labeled("version", s.Server.Version), labeled("zone rules", s.Server.ZoneRules), s.Server.Node)
	for _, c := range s.Credentials {
		if c.Account != nil {
			row("account", c.Account.text())
		}
		row(c.label(), append(c.facts(s.now), "from "+c.Source)...)
	}
	if len(s.Credentials) == 0 {
		row("credentials", "none: set HAREPOST_API_KEY or HAREPOST_ADMIN_TOKEN")
	}
	if d := s.LastDay; d != nil {
		count := func(n int64, what string) string { return terminal.CountText(n) + " " + what }
		scope := ""
		if d.AccountID == "" {
			scope = "in all accounts"
		}
		row("last 24 hours", count(d.Accepted, "accepted"), count(d.Delivered, "delivered"), count(d.Failed, "failed"), count(d.Pending, "pending"), scope)
	}
	if s.Backups != nil {
		row("last backup", s.Backups.facts(s.now)...)
	}
	if len(s.Unchecked) > 0 {
		row("not checked", s.Unchecked...)
	}
	fmt.Fprintln(w)
	for _, f := range s.Findings {
		paint := p.Yellow
		if f.Severity == severityError {
			paint = p.Red
		}
		fmt.Fprintf(w, "%s %s\n", paint(fmt.Sprintf("%-8s", f.Severity)), terminal.Printable(f.Text))
		if f.Command != "" {
			fmt.Fprintf(w, "%8s %s\n", "", p.Dim(terminal.Printable(f.Command)))
		}
	}
	switch {
	case len(s.Findings) > 0:
	case len(s.Unchecked) > 0:
		fmt.Fprintln(w, p.Green("These checks found nothing wrong."))
	default:
		fmt.Fprintln(w, p.Green("Nothing is wrong."))
	}
}

// labeled returns a value with its label, or "" without a value.
func labeled(label, value string) string {
	if value == "" {
		return ""
	}
	return label + " " + value
}
