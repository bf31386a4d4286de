package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/orgid"
	"github.com/harepost/harepost/internal/phrase"
)

type syncCmd struct {
	pairFlags `embed:""`

	Accounts  []string      `arg:"" optional:"" name:"account" names:"account" help:"Accounts to copy, by id or name. Default: all."`
	Secrets   string        `name:"secrets" placeholder:"FILE" help:"JSON file with the values that the API hides, or - for standard input."`
	Overwrite bool          `name:"overwrite" help:"Also write the values of --secrets where the servers show no difference, as after you have changed one."`
	Overlap   time.Duration `name:"overlap" default:"24h" help:"How long a replaced secret keeps signing, in whole seconds. Use 0s if it has leaked."`
	DryRun    bool          `name:"dry-run" help:"Only show the differences."`
	Yes       bool          `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
}

// Help returns the text that kong shows below the usage line.
func (c *syncCmd) Help() string {
	return `Accounts are matched by name. Each gets its trust, rate limit, suspension, signing secret, default policy, signature format, stored credentials, domains, event types and endpoints for operational webhooks. Keys, applications, schedules, queues and the limits of destinations are not copied.

Inboxes and QStash's keys and URL groups are not copied either. A copied domain needs a DNS record of its own, which is printed. Give each server its own refresh token if the provider replaces it at each use. Neither server may run with --no-console.

It shows the differences, and asks before it writes. It deletes nothing and prints no secret. A difference that needs you is listed with what to do, and the exit status is 1. The API hides the secrets of credentials and of a signature format; put them into the file of --secrets, under the account's name:

  ` + accountSecretsExample
}

// Validate rejects an overlap that is negative or would be rounded.
func (c *syncCmd) Validate() error {
	if c.Overwrite && c.Secrets == "" {
		return errors.New("--overwrite requires --secrets")
	}
	return flagvalue.CheckOverlap(c.Overlap)
}

// A SyncReport is the result of "harepost servers sync".
type SyncReport struct {
	From        string        `json:"from"`
	To          string        `json:"to"`
	DryRun      bool          `json:"dry_run"`
	Differences []*difference `json:"differences"`
}

// Run shows the differences, and then applies them.
func (c *syncCmd) Run(sh *terminal.Shell) error {
	secrets, err := readAccountSecrets(sh, c.Secrets)
	if err != nil {
		return err
	}
	from, to, err := c.connect(sh)
	if err != nil {
		return err
	}
	defer from.close()
	defer to.close()
	plans, err := c.compare(sh.Ctx, from, to, secrets)
	if err != nil {
		return err
	}
	r := SyncReport{from.String(), to.String(), c.DryRun, []*difference{}}
	for _, p := range plans {
		r.Differences = append(r.Differences, p.differences...)
	}
	writes := r.count(func(d *difference) bool { return d.apply != nil })
	if !c.JSON {
		r.print(sh.Out)
	} else if !c.Yes && !c.DryRun && writes > 0 {
		r.print(sh.Err)
	}
	if writes > 0 && !c.DryRun {
		if err := sh.Confirm(c.Yes, fmt.Sprintf("This would make %s on %s.", phrase.Plural(writes, "change", "changes"), to)); err != nil {
			return err
		}
		for i := 0; i < len(plans) && err == nil; i++ {
			err = plans[i].apply(sh.Ctx)
		}
	}
	if c.JSON {
		err = cmp.Or(err, terminal.PrintJSON(sh.Out, r))
	} else if !c.DryRun && writes > 0 {
		r.printResult(sh.Out, writes)
	}
	if left := r.count(func(d *difference) bool { return d.Action == actionManual || d.Error != "" }); err == nil && left > 0 {
		return fmt.Errorf("%s your attention; run this again afterwards", phrase.Plural(left, "difference needs", "differences need"))
	}
	return err
}

// compare returns a plan for each account. It writes nothing.
func (c *syncCmd) compare(ctx context.Context, from, to *server, secrets map[string]accountSecrets) (plans []*accountPlan, err error) {
	isOperator := func(a client.Account) bool { return a.AccountID == engine.OperatorAccount.String() }
	from.accounts, to.accounts = slices.DeleteFunc(from.accounts, isOperator), slices.DeleteFunc(to.accounts, isOperator)
	for name := range secrets {
		if !slices.ContainsFunc(from.accounts, func(a client.Account) bool { return a.Name == name }) {
			return nil, exit.Usagef("--secrets: %s has no account with the name %q", from, name)
		}
	}
	wanted := map[string]bool{}
	for _, ref := range c.Accounts {
		a, err := from.find(ref)
		if err != nil {
			return nil, err
		}
		wanted[a.Name] = true
	}
	seen := map[string]bool{}
	byName := func(a, b client.Account) int { return cmp.Compare(a.Name, b.Name) }
	for _, a := range slices.SortedFunc(slices.Values(slices.Concat(from.accounts, to.accounts)), byName) {
		if seen[a.Name] || len(wanted) > 0 && !wanted[a.Name] {
			continue
		}
		p := &accountPlan{name: a.Name, to: to, secrets: secrets[a.Name], overwrite: c.Overwrite, overlap: c.Overlap}
		seen[a.Name], plans = true, append(plans, p)
		if isUnfinished(a.Name, from) {
			continue
		}
		if err := p.compareAccount(ctx, from); err != nil {
			return nil, err
		}
	}
	return plans, nil
}

// unfinishedPrefix, with the id of its original, names an account until it has all its settings. A
// source finds its account by name, and would otherwise send with the wrong secret and policy.
const unfinishedPrefix = "unfinished copy of "

func isUnfinished(name string, from *server) bool {
	return slices.ContainsFunc(from.accounts, func(a client.Account) bool { return name == unfinishedPrefix+a.AccountID })
}

// compareAccount finds the account on both servers, and lists its differences.
func (p *accountPlan) compareAccount(ctx context.Context, from *server) error {
	original, fromErr := from.find(p.name)
	present, toErr := p.to.find(p.name)
	_, isOrg := orgid.Parse(p.name)
	switch {
	case exit.StatusOf(fromErr) == exit.NotFound:
		p.keep("account")
		return nil
	case fromErr != nil, exit.StatusOf(toErr) == exit.Conflict:
		p.manual("account", cmp.Or(fromErr, toErr).Error(), "")
		return nil
	case toErr != nil && isOrg: // its first token would create a second account with the name
		p.manual("account", "an organization's account is created by the first request with its token: make one there, such as `harepost apps list`", "")
		return nil
	case toErr != nil:
		p.isNew, p.overlap = true, 0
		present, _ = p.to.find(unfinishedPrefix + original.AccountID) // of an interrupted run
	}
	want, err := readAccountSettings(ctx, from, original)
	if err != nil {
		return err
	}
	has := &accountSettings{Account: present}
	if p.id = present.AccountID; p.id != "" {
		if has, err = readAccountSettings(ctx, p.to, present); err != nil {
			return err
		}
	}
	return p.compareSettings(want, has)
}

// apply makes the plan's changes. A refused change is recorded, and the others are still made.
func (p *accountPlan) apply(ctx context.Context) error {
	if !slices.ContainsFunc(p.differences, func(d *difference) bool { return d.apply != nil }) {
		return nil
	}
	if p.id == "" {
		created, err := p.to.admin.CreateAccount(ctx, unfinishedPrefix+p.originalID)
		if err != nil {
			return p.to.explain(fmt.Errorf("create the account %q: %w", p.name, err))
		}
		p.id = created.AccountID
	}
	a, err := p.to.open(p.id)
	if err != nil {
		return err
	}
	defer a.close()
	isWhole := !slices.ContainsFunc(p.differences, func(d *difference) bool { return d.Action == actionManual })
	for _, d := range p.differences {
		if d.apply == nil {
			continue
		}
		if d.isLast && !isWhole {
			d.Error = fmt.Sprintf("it has the name %q while it differs; to use it anyway: %s",
				unfinishedPrefix+p.originalID, p.command("accounts set "+p.id+" --name "+terminal.Word(p.name)))
			continue
		}
		switch err := d.apply(ctx, a); {
		case err == nil:
			d.Done = true
		case svixapi.HasStatus(err, http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity):
			d.Error, isWhole = err.Error(), false
		default:
			d.Error = err.Error()
			return p.to.explain(fmt.Errorf("%s of %q: %w", d.Setting, p.name, err))
		}
	}
	return nil
}

func (r *SyncReport) count(matches func(*difference) bool) (n int) {
	for _, d := range r.Differences {
		if matches(d) {
			n++
		}
	}
	return n
}

func (r *SyncReport) print(w io.Writer) {
	if len(r.Differences) == 0 {
		fmt.Fprintf(w, "%s has the settings of %s.\n", r.To, r.From)
		return
	}
	t := terminal.NewTable("ACCOUNT", "ACTION", "SETTING", "DIFFERENCE")
	t.NoTruncate = true
	for _, d := range r.Differences {
		detail := d.Detail
		if d.Command != "" {
			detail += ": " + d.Command
		}
		t.Add(terminal.Plain(d.Account), terminal.Plain(d.Action), terminal.Plain(d.Setting), terminal.Plain(detail))
	}
	t.Write(w, terminal.PainterFor(w), "")
}

func (r *SyncReport) printResult(w io.Writer, writes int) {
	for _, d := range r.Differences {
		if d.Error != "" {
			fmt.Fprintln(w, terminal.Printable(fmt.Sprintf("Not made: %s, %s: %s", d.Account, d.Setting, d.Error)))
		} else if d.Done && d.Command != "" {
			fmt.Fprintln(w, terminal.Printable(fmt.Sprintf("Next: %s, %s: %s: %s", d.Account, d.Setting, d.Detail, d.Command)))
		}
	}
	fmt.Fprintf(w, "Made %d of %s on %s.\n", r.count(func(d *difference) bool { return d.Done }), phrase.Plural(writes, "change", "changes"), r.To)
}
