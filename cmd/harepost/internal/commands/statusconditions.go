package commands

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/nearest"
	"github.com/harepost/harepost/internal/phrase"
)

// How many conditions of one kind "harepost status" lists.
const (
	maxOfEachKind = 5
	maxOfOneKind  = 1000 // with --kind; the route's limit

	maxOfCustomers = 3 // of all kinds together
)

// readConditions adds the server's list, and the total of each kind that it has cut off.
func (s *survey) readConditions() error {
	o := client.ConditionOptions{AllAccounts: s.isOperator && s.accountID == "", Kind: s.kind, Limit: maxOfEachKind}
	if s.kind != "" {
		o.Limit = maxOfOneKind
	}
	list, err := s.api.Conditions(s.ctx, o)
	if err != nil {
		return err
	}
	rows, err := s.api.Rows()
	if err != nil {
		return err
	}
	s.Conditions, s.hasList = append(s.Conditions, rows...), true
	// The exported type of a kind cannot gain a field, since programs may have spelled it out.
	var counts struct{ Kinds []struct{ Customers int } }
	if err := json.Unmarshal(s.api.Raw(), &counts); err != nil {
		return fmt.Errorf("decode the conditions: %w", err)
	}
	listed := make(map[string]int)
	for _, c := range list.Data {
		e := conditionEntry(c.Kind, c.Severity, c.Cause, c.NextStep.Command)
		e.facts, e.advice = "since "+terminal.MomentText(&c.Since, s.now), c.NextStep.Text
		e.causeID, e.isRoot = c.CauseID, c.CauseID == c.ID
		if a := c.Subject.Account; a != nil && o.AllAccounts {
			e.facts += ", account " + cmp.Or(a.Name, a.ID)
		}
		if c.Owner == string(condition.CustomerOwner) {
			s.customers = append(s.customers, e)
			continue
		}
		listed[c.Kind]++
		s.add(e)
	}
	for i, k := range list.Kinds {
		ofCustomers := counts.Kinds[i].Customers
		s.customerTotal += ofCustomers
		total := k.Total - ofCustomers
		if total <= listed[k.Kind] {
			continue
		}
		text, command := totalText(k.Title, k.Kind, phrase.Count(int64(total))), ""
		if k.Kind == s.kind {
			text += fmt.Sprintf("; these are the newest %s", phrase.Count(int64(listed[k.Kind])))
		} else {
			command = s.forAccount(condition.Command("status --kind", k.Kind))
		}
		s.add(conditionEntry(k.Kind, k.Severity, text+".", command))
	}
	return nil
}

// groupByCause separates the entries that follow from another listed entry, by the id of their cause.
func groupByCause(entries []entry) (roots []entry, effects map[string][]entry) {
	effects = make(map[string][]entry)
	for _, e := range entries {
		if !e.isRoot && e.causeID != "" && slices.ContainsFunc(entries, func(root entry) bool { return root.isRoot && root.causeID == e.causeID }) {
			effects[e.causeID] = append(effects[e.causeID], e)
		} else {
			roots = append(roots, e)
		}
	}
	return roots, effects
}

// printCustomers summarizes customers' conditions. With --kind, it lists the conditions of that kind.
func (s *survey) printCustomers(w io.Writer) {
	if s.customerTotal == 0 {
		return
	}
	p, shown := terminal.PainterFor(w), s.customers
	if s.kind == "" {
		shown = shown[:min(len(shown), maxOfCustomers)]
	}
	if len(s.entries) > 0 {
		fmt.Fprintln(w)
	}
	heading := "Customers have " + phrase.Plural(s.customerTotal, "condition", "conditions") + " of their own."
	if len(shown) > 0 && len(shown) < s.customerTotal {
		heading += " The newest:"
	}
	fmt.Fprintln(w, heading)
	for _, e := range shown {
		printIndented(w, e.Text, nil)
		if s.kind != "" {
			printIndented(w, e.facts, p.Dim)
			printIndented(w, s.forServer(e.Command), p.Bold)
		}
	}
	if s.kind == "" && len(shown) > 0 {
		printIndented(w, s.forServer(s.forAccount(condition.Command("status --kind", shown[0].kind))), p.Bold)
		if shown[0].kind != condition.DeliveriesOverdue.Name { // such an endpoint accepts new messages
			printIndented(w, s.forServer(s.forAccount(condition.Command("endpoints failing --all"))), p.Bold)
		}
	}
}

// printIndented prints a further line of an entry, unless it is empty. paint may be nil.
func printIndented(w io.Writer, text string, paint func(string) string) {
	if text == "" {
		return
	}
	text = terminal.Printable(text)
	if paint != nil {
		text = paint(text)
	}
	fmt.Fprintf(w, "%8s %s\n", "", text)
}

// totalText sums up the conditions of a kind.
func totalText(title, kind, total string) string {
	return fmt.Sprintf("%s (%s): %s in all", title, kind, total)
}

// conditionEntry returns an entry for a kind. A newer server's kind is its own check, and its
// severity a warning unless this command knows it.
func conditionEntry(kind, severity, text, command string) entry {
	e := entry{finding: finding{condition.Severity(severity), kind, text, command}, kind: kind}
	if e.Severity != condition.Error && e.Severity != condition.Notice {
		e.Severity = condition.Warning
	}
	if k := condition.Find(kind); k != nil {
		e.Check = k.Check
	}
	return e
}

// unknownKind returns the error for a value of --kind.
func unknownKind(text string) error {
	var names []string
	for _, k := range condition.Kinds {
		names = append(names, k.Name)
	}
	hint := cmp.Or(nearest.Question(nearest.Names(text, names)), "; the kinds are "+strings.Join(names, ", "))
	return exit.Usagef("--kind %q is not a kind of condition%s", text, hint)
}
