package commands

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/condition"
)

// verdicts are sorted from the worst to the best.
var verdicts = []condition.Severity{condition.Error, condition.Warning, "unknown", condition.Notice, condition.OK}

// AroundRun implements cmdline.Wrapper. With --servers it prints the report of each, and their verdicts.
func (c *StatusCmd) AroundRun(sh *terminal.Shell, parsed *kong.Context, run func() error) error {
	servers, err := c.flagsOfEach(c.AccountFlags, parsed)
	if err != nil {
		return err
	} else if servers == nil {
		return c.AccountFlags.AroundRun(sh, parsed, run)
	}
	surveys := make([]*survey, len(servers))
	results, err := askEach(sh, servers, func(i int, r *serverResult) error {
		one := *c
		one.AccountFlags = servers[i]
		return one.RunCopy(sh, parsed, &one, func() error {
			s, err := one.survey(sh, parsed)
			if err != nil {
				return err
			}
			s.namesURL = true
			s.conclude()
			surveys[i], r.Result = s, s.StatusReport
			return c.resultOf(s)
		})
	})
	if err != nil {
		return err
	}
	status, worst, summary := exit.OK, len(verdicts)-1, terminal.NewTable("SERVER", "VERDICT")
	for i, r := range results {
		verdict := condition.Error
		if surveys[i] != nil {
			verdict = surveys[i].Verdict
		}
		status, worst = max(status, r.ExitStatus), min(worst, slices.Index(verdicts, verdict))
		summary.Add(terminal.Plain(r.URL), terminal.Plain(strings.TrimSuffix(string(verdict)+": "+r.Error, ": ")))
		if surveys[i] != nil && !c.JSON {
			surveys[i].printRows(sh.Out)
			surveys[i].printEntries(sh.Out)
			fmt.Fprintln(sh.Out)
		}
	}
	summary.NoTruncate = true
	if !c.JSON {
		summary.Write(sh.Out, terminal.PainterFor(sh.Out), "")
	} else if err := terminal.PrintJSON(sh.Out, SeveralReport{verdicts[worst], results}); err != nil {
		return err
	}
	if status != exit.OK {
		return exit.With(status, nil)
	}
	return nil
}
