package commands

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/weburl"
)

// StatusCmd implements "harepost status".
type StatusCmd struct {
	remote.AccountFlags `embed:""`
	serversFlag         `embed:""`
	Kind                string `name:"kind" placeholder:"KIND" help:"List up to 1000 conditions of this kind, such as endpoint_failing, and only the totals of the others."`
	Strict              bool   `name:"strict" help:"Exit with status 1 for warnings too, and for a pause, a suspended account or a backlog at a configured limit."`
}

// Help returns the text that kong shows below the usage line.
func (c *StatusCmd) Help() string {
	return `Shows the server's conditions, the newest five of each kind. An API key gets those of its account, the admin token those of all accounts or of --account-id. Without either, it shows the totals in the metrics of the node at --url.

An error is the server's own trouble, such as a full disk or an unreachable node. A warning is the company's, such as a failing schedule or a dead letter of a send, or something that will need attention, such as a key that expires. A notice is a person's choice, such as a pause or no backups. Pauses, suspensions and a backlog at a configured limit count as warnings for --strict and in the findings of --json; other notices never do.

Customers' trouble, such as a dead endpoint, is only summed up. It becomes a warning when over a fifth of the endpoints in use, and at least 20, are failing.

The command adds its own checks. A server that is not ready is an error. It warns if the server's clock differs from this machine's by over a minute, if your key or token expires within 14 days, or if it cannot list the conditions.

The rows "last backup" and "restored" show the time up to which the continuous backup, or the restored data, reaches. "not checked" names what your credentials, a proxy or the server's version hide.

Exit status: 0 if there is no error, 1 if there is one, 5 if the server does not respond, 10 if it refuses a key or token. With --servers, it is the highest status of all.`
}

// A StatusReport is the result of "harepost status".
type StatusReport struct {
	Server      statusServer `json:"server"`
	Credentials []credential `json:"credentials"`
	LastDay     *statusDay   `json:"last_day"` // nil if no credential may read it
	Findings    []finding    `json:"findings"`
	Unchecked   []string     `json:"unchecked"` // what the credentials or the server's version do not show

	// Verdict is the highest severity of the server's conditions and this command's own checks. Without
	// the server's list or its totals, it is "unknown" instead of "ok".
	Verdict    condition.Severity `json:"verdict"`
	Conditions []json.RawMessage  `json:"conditions"` // as the server has listed them

	Disk    *statusDisk    `json:"disk,omitempty"`    // only for the operator
	Backups *statusBackups `json:"backups,omitempty"` // nil unless the server schedules them
	Restore *statusRestore `json:"restore,omitempty"` // nil unless the data was restored
}

type statusServer struct {
	URL     string `json:"url"`
	Version string `json:"version,omitempty"`
	Node    string `json:"node,omitempty"`

	ZoneRules string `json:"zone_rules,omitempty"`
}

// A finding is one thing that is wrong.
type finding struct {
	Severity condition.Severity `json:"severity"` // in a StatusReport an error or a warning
	Check    string             `json:"check"`
	Text     string             `json:"text"`
	Command  string             `json:"command,omitempty"` // shows more, or helps
}

// An entry is a paragraph of the report: a finding or a notice.
type entry struct {
	finding
	kind   string // empty unless it is a condition
	facts  string // such as since when
	advice string

	causeID string // shared with the other conditions of its cause, or empty
	isRoot  bool   // the others follow from this condition
}

// noticesThatWarn count as warnings in the findings, so that --strict fails while work is held back.
var noticesThatWarn = []string{condition.DestinationPaused.Name, condition.QueuePaused.Name, condition.AccountSuspended.Name, condition.DestinationLimited.Name}

// Run checks the server and prints the report.
func (c *StatusCmd) Run(sh *terminal.Shell, parsed *kong.Context) error {
	s, err := c.survey(sh, parsed)
	if err != nil {
		return err
	}
	s.conclude()
	if c.JSON {
		if err := terminal.PrintJSON(sh.Out, s.StatusReport); err != nil {
			return err
		}
	} else {
		s.printRows(sh.Out)
		s.printEntries(sh.Out)
	}
	return c.resultOf(s)
}

// survey checks the server. The caller concludes the result.
func (c *StatusCmd) survey(sh *terminal.Shell, parsed *kong.Context) (*survey, error) {
	s := &survey{ctx: sh.Ctx, flags: c.AccountFlags, kind: c.Kind, isStrict: c.Strict, namesURL: c.NeedsURL(), now: time.Now()}
	s.StatusReport = StatusReport{
		Server:      statusServer{URL: weburl.Mask(c.URL)},
		Credentials: []credential{}, Findings: []finding{}, Unchecked: []string{}, Conditions: []json.RawMessage{},
	}
	return s, s.run(parsed)
}

// resultOf returns the exit status of a concluded survey.
func (c *StatusCmd) resultOf(s *survey) error {
	switch {
	case slices.ContainsFunc(s.Credentials, func(c credential) bool { return c.Refused }):
		return exit.With(exit.NotAllowed, nil)
	case s.Verdict == condition.Error || c.Strict && len(s.Findings) > 0:
		return exit.With(exit.Failed, nil)
	}
	return nil
}

// conclude sorts the entries, and derives the findings and the verdict from them.
func (s *survey) conclude() {
	order := []condition.Severity{condition.Error, condition.Warning, condition.Notice}
	slices.SortStableFunc(s.entries, func(a, b entry) int { return slices.Index(order, a.Severity) - slices.Index(order, b.Severity) })
	for i := range s.entries {
		s.entries[i].Command = s.forServer(s.entries[i].Command)
	}
	for _, e := range s.entries {
		if e.Severity == condition.Notice && slices.Contains(noticesThatWarn, e.kind) {
			e.Severity = condition.Warning
		}
		if e.Severity != condition.Notice {
			s.Findings = append(s.Findings, e.finding)
		}
	}
	switch {
	case len(s.entries) > 0:
		s.Verdict = s.entries[0].Severity
	case s.hasList || s.hasTotals:
		s.Verdict = condition.OK
	default:
		s.Verdict = "unknown"
	}
}

// forServer makes a suggested command call the server that was checked.
func (s *survey) forServer(command string) string {
	if !s.namesURL || !strings.HasPrefix(command, "harepost ") {
		return command
	}
	return "HAREPOST_URL=" + terminal.Word(s.Server.URL) + " " + command
}

// forAccount makes a suggested command act on the account that was checked.
func (s *survey) forAccount(command string) string {
	return command + remote.AccountFlags{AccountID: s.flags.AccountID}.AccountFlag()
}

func (s *survey) printRows(w io.Writer) {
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
		count := func(n int64, what string) string { return phrase.Count(n) + " " + what }
		scope := ""
		if d.AccountID == "" {
			scope = "in all accounts"
		}
		row("last 24 hours", count(d.Accepted, "accepted"), count(d.Delivered, "delivered"), count(d.Failed, "failed"), count(d.Pending, "pending"), scope)
	}
	if s.Disk != nil {
		row("data", s.Disk.facts()...)
		row("growth", s.Disk.growthFacts(s.now)...)
	}
	if s.Restore != nil {
		row("restored", s.Restore.facts(s.now)...)
	}
	if s.Backups != nil && (s.Restore == nil || s.Restore.Copy == "") {
		row("last backup", s.Backups.facts(s.now)...)
	}
	if len(s.Unchecked) > 0 {
		row("not checked", s.Unchecked...)
	}
	for _, reason := range s.reasons {
		row("", reason)
	}
	fmt.Fprintln(w)
}

func (s *survey) printEntries(w io.Writer) {
	p := terminal.PainterFor(w)
	paint := map[condition.Severity]func(string) string{condition.Error: p.Red, condition.Warning: p.Yellow, condition.Notice: p.Dim}
	roots, effects := groupByCause(s.entries)
	for i, e := range roots {
		fmt.Fprintf(w, "%s %s\n", paint[e.Severity](fmt.Sprintf("%-8s", e.Severity)), terminal.Printable(e.Text))
		printIndented(w, e.facts, p.Dim)
		if i == 0 || e.advice != roots[i-1].advice {
			printIndented(w, e.advice, p.Dim)
		}
		printIndented(w, e.Command, p.Bold)
		for _, effect := range effects[e.causeID] {
			printIndented(w, "Same cause: "+effect.Text, nil)
			printIndented(w, effect.Command, p.Bold)
		}
	}
	s.printCustomers(w)
	isCalm := s.Verdict != condition.Error && s.Verdict != condition.Warning
	if isCalm && len(s.entries)+s.customerTotal > 0 {
		fmt.Fprintln(w)
	}
	switch k := condition.Find(s.kind); {
	case s.kind == "" || s.shows(s.kind) || len(s.customers) > 0:
	case k != nil && k.Audience == condition.OperatorOnly && !s.isOperator:
		fmt.Fprintf(w, "Only the operator's list has the kind %s: set HAREPOST_ADMIN_TOKEN.\n", k.Name)
	case s.hasList:
		fmt.Fprintf(w, "The list has no condition of the kind %s.\n", terminal.Printable(s.kind))
	}
	switch isComplete := len(s.Unchecked) == 0; {
	case !isCalm:
	case s.isStrict && len(s.Findings) > 0:
		fmt.Fprintln(w, p.Yellow("There are only notices, but --strict counts a pause, a suspension or a backlog at a limit as a warning."))
	case s.Verdict == condition.Notice && isComplete:
		fmt.Fprintln(w, p.Green("There are only notices: no error and no warning."))
	case s.Verdict == condition.Notice:
		fmt.Fprintln(w, p.Green("These checks found only notices."))
	case isComplete && s.customerTotal > 0:
		fmt.Fprintln(w, p.Green("Nothing is wrong on your side."))
	case isComplete:
		fmt.Fprintln(w, p.Green("Nothing is wrong."))
	default:
		fmt.Fprintln(w, p.Green("These checks found nothing wrong."))
	}
}

// labeled returns a value with its label, or "" without a value.
func labeled(label, value string) string {
	if value == "" {
		return ""
	}
	return label + " " + value
}
