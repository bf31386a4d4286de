package engine

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/internal/operations/receivers"
	"github.com/harepost/harepost/internal/phrase"
)

// newBoard returns the list of conditions, with the reporters of the engine's services.
func (e *Engine) newBoard() *condition.Board {
	b := condition.NewBoard(condition.Options{
		Now: e.core.Now, Term: e.core.Term, Logger: e.core.Logger, IsDiskStalled: e.logDisk.isStalled,
		AccountName: func(a uint64) string {
			found, _ := e.state().Directory().Account(AccountID(a))
			return found.Name
		},
	})
	// The node.
	b.Register("node", condition.Node, e.reportNode)
	b.Register("panics", condition.Node, b.ReportPanics)
	b.Register("lineage", condition.Portals, e.lineages.Report)

	// Destinations, queues and schedules.
	b.Register("accounts", condition.Accounts, e.accounts.ReportSuspended)
	b.Register("destinations", condition.Accounts, e.ofDestinations.Report)
	b.Register("concurrent attempts", condition.Accounts, e.ofDestinations.ReportServerBehind)
	b.Register("waiting retries", condition.Accounts, e.ofDestinations.ReportRetries)
	b.Register("late deliveries", condition.Apps, e.ofDestinations.ReportLate)
	b.Register("dead letters", condition.Accounts, e.deadLetters.Report)
	b.Register("queues", condition.Accounts, e.queues.Report)
	b.Register("schedules", condition.Accounts, e.schedules.Report)

	// Endpoints and orders.
	b.Register("endpoints", condition.Apps, e.customers.ReportEndpoints)
	b.Register("forwarding of inboxes", condition.Apps, e.inboxes.Report)
	b.Register("share of failing endpoints", condition.Accounts, e.customers.ReportManyFailing)
	b.Register("ordering keys", condition.Accounts, e.customers.ReportOrders)
	b.Register("credentials", condition.Accounts, e.customers.ReportCredentials)

	// Background work.
	b.Register("jobs", condition.Accounts, e.jobs.Report)
	b.Register("background tasks", condition.Node, e.run.Report)

	return b
}

// AwaitViews returns when every view shows what any view showed before the call. A commit reaches
// the views one after another, and the conditions in the metrics follow periodically. It is for
// tests, and must not run concurrently with Close.
func (e *Engine) AwaitViews() {
	if e.core.Err() != nil {
		return // the views no longer change
	}
	_ = e.commits.between(func() error { return nil }) // fails only if the engine has
	e.conditions.Watch()
}

// watchedConditions returns the list that the leader has last read.
func (e *Engine) watchedConditions() []condition.Condition {
	watched, _ := e.conditions.Watched()
	return watched.Conditions
}

func (e *Engine) writeConditionMetrics(out io.Writer) {
	e.conditions.WriteMetrics(out)
	watched, _ := e.conditions.Watched()
	receivers.WriteCertificateMetrics(out, watched, e.core.Now())
}

// reportNode reports the trouble of this node's storage, keys, scripts, clock and network.
func (e *Engine) reportNode(s *condition.Survey) error {
	server := condition.Subject{Type: condition.OfServer}
	add := func(kind *condition.Kind, count int, command, format string, args ...any) {
		s.Add(condition.Condition{Kind: kind, Subject: server, Count: int64(count), Command: command, Cause: fmt.Sprintf(format, args...)})
	}
	if n := e.DamagedFiles(); n > 0 {
		add(condition.StateDamaged, n, condition.Command("check --help"), "Reads have met %s, so some deliveries cannot be read.", phrase.Plural(n, "damaged file", "damaged files"))
	}
	if e.logDisk.isStalled() {
		dir := "the data directory"
		if s.Account == 0 { // the path is only for the operator
			dir += " " + e.dir
		}
		add(condition.StorageStalled, 1, "", "The disk of %s has not completed a write for over %s, so the node is not ready.", dir, phrase.Duration(maxDiskWait))
	}
	if e.Locked() {
		add(condition.KeysMissing, 1, "", "The node lacks keys of the encrypted data, so it exits if it is elected.")
	}
	if missing := e.attempts.Scripts.Pool.MissingBarriers(); len(missing) > 0 {
		add(condition.ScriptsUnconfined, 1, "", "Processes for scripts run without %s: this %s/%s system does not allow it.",
			strings.Join(missing, ", and without "), runtime.GOOS, runtime.GOARCH)
	}
	if leap := e.ClockLeap(); e.core.Clock.MayHaveBeenOff() {
		add(condition.ClockDoubted, 1, "", "The server was off for %s, or its clock is wrong. It deletes nothing by the new time for an hour.", phrase.Duration(leap))
	} else if leap != 0 {
		add(condition.ClockLeapt, 1, "", "The server's clock has jumped by %s.", phrase.Duration(leap.Abs()))
	}
	for _, o := range e.Outages() {
		s.Add(condition.Condition{
			Kind: condition.Outage, Subject: condition.Subject{Type: condition.OfServer, ID: string(o.Cause)}, Since: o.Since,
			Cause: "Deliveries wait: " + o.Detail + ".", Command: condition.Command("top"), Code: string(o.Cause), Detail: o.Detail,
		})
	}
	usage, err := e.DiskUsage()
	if err == nil {
		e.outlook.Report(s, usage)
	} else if !errors.Is(err, ErrClosed) {
		return err
	}
	return nil
}
