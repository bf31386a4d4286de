package trail

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/internal/audit"
	"github.com/harepost/harepost/internal/keylock"
)

// Options configure a Service. All fields are required.
type Options struct {
	Retain time.Duration
	NewID  func() audit.ID // returns ascending ids of the current time
}

// A Service is the audit trail of all accounts.
type Service struct {
	core *core.Core
	opts Options

	apps     keylock.Locks[appKey] // held from reading an application's allowance until the commit
	startDue atomic.Bool           // see StartIfDue
	relay    atomic.Pointer[audit.Relay]
	waiting  chan *audit.Entry // the notes that found no leader
	noted    chan struct{}     // wakes their task
	retrying *audit.Entry      // the first of them; owned by that task

	stored, merged, logged *metrics.Counter
}

type appKey struct {
	account uint64
	app     string
}

// New returns a Service.
func New(c *core.Core, o Options) *Service {
	counter := func(result string) *metrics.Counter {
		return c.Metrics.Set.NewCounter(`harepost_audit_entries_total{result="` + result + `"}`)
	}
	return &Service{
		core: c, opts: o, waiting: make(chan *audit.Entry, maxWaiting), noted: make(chan struct{}, 1),
		stored: counter("stored"), merged: counter("merged"), logged: counter("logged"),
	}
}

// Tasks returns the background work of the service.
func (s *Service) Tasks() []runner.Task {
	return []runner.Task{
		{Name: "audit_start", Every: time.Second, Leader: true, Step: runner.Infallible(s.StartIfDue), EndTerm: func() { s.startDue.Store(false) }},
		{Name: "audit_notes", Every: time.Minute, Step: s.storeWaiting, Wake: s.noted},
		{Name: "audit_retention", Every: time.Minute, Leader: true, Step: runner.Reading(s.core, s.DropExpired)},
	}
}

// IsRecording reports whether the trail stores entries.
func (s *Service) IsRecording() bool { return s.core.State().Protocol() >= protocol.Release0_3 }

// Start makes the trail store entries, unless it does already. Release 0.2.0 cannot read the data
// afterwards. The error is a [*core.UpgradeError] while a node runs that release.
func (s *Service) Start(ctx context.Context) error {
	if s.IsRecording() {
		return nil
	}
	if err := s.core.RequireProtocol(protocol.Release0_3, "the audit trail"); err != nil {
		return err
	}
	s.Note(ctx, audit.OfServer(audit.TrailStarted, ""))
	return nil
}

// startIfHarmless starts the trail on the leader, unless starting it would prevent a useful downgrade
// to release 0.2.0. A server without accounts has no data to keep in a downgrade, and records put
// protocol.Release0_3 into effect anyway.
func (s *Service) startIfHarmless(cmd []byte) {
	if s.IsRecording() || !s.core.IsLeader() {
		return
	}
	kind, _, _ := command.Parse(cmd) // a note has no command
	if !s.hasAccounts() || kind == command.KindRecords || s.hasRecords() {
		s.startDue.Store(true)
	}
	s.StartIfDue()
}

// StartIfDue repeats a start that has met a node whose release was not known yet, as in the first
// moments of a new cluster.
func (s *Service) StartIfDue() {
	if s.startDue.Load() {
		err := s.core.RequireProtocol(protocol.Release0_3, "") // a change meets any other error itself
		unknown, mixed := errors.AsType[*core.UpgradeError](err)
		s.startDue.Store(mixed && unknown.Unheard)
	}
}

// startNamingKeys makes new work record the API key that creates it. That begins with a new server's
// first account, and on an upgraded server with the first new key. It does not prevent a downgrade to
// release 0.2.0 that is still possible.
func (s *Service) startNamingKeys(e *audit.Entry) {
	if e.Action == audit.AccountCreated && !s.hasAccounts() || e.Action == audit.KeyCreated && s.IsRecording() {
		s.core.StartNamingKeys()
	}
}

func (s *Service) hasAccounts() bool {
	accounts, _ := s.core.State().Directory().AccountsAfter(core.OperatorAccount, 1)
	return len(accounts) > 0
}

func (s *Service) hasRecords() bool {
	st, err := s.core.BeginRead()
	if err != nil {
		return false
	}
	defer s.core.EndRead()
	return st.Records().Used()
}

// Attach implements core.Trail. A program that embeds the engine names no actor, and its changes
// neither start the trail nor appear in the log.
func (s *Service) Attach(ctx context.Context, cmd []byte, e *audit.Entry) (_ []byte, finish func(core.Result)) {
	var hasActor bool
	if e.Actor, hasActor = audit.ActorOf(ctx); hasActor {
		s.startIfHarmless(cmd)
		s.startNamingKeys(e)
	}
	if !s.IsRecording() {
		return cmd, func(r core.Result) {
			if hasActor && r.Err == nil && !r.Ignored {
				s.logInstead(e)
			}
		}
	}
	w := s.prepare(e)
	return command.AppendAttached(nil, cmd, []command.Records{w.own, w.index}), w.finish
}

// logInstead writes an entry that is not stored to the server's log.
func (s *Service) logInstead(e *audit.Entry) {
	s.logged.Inc()
	s.log("a change is not in the audit trail", e)
}

func (s *Service) log(message string, e *audit.Entry) {
	args := []any{"action", e.Action, "actor", e.Actor.Type}
	for _, attr := range [...][2]string{
		{"actor_id", e.Actor.ID}, {"object", e.Object.ID}, {"application", e.App},
		{"request_id", e.Actor.RequestID}, {"address", e.Actor.Address},
	} {
		if attr[1] != "" {
			args = append(args, attr[0], attr[1])
		}
	}
	if e.Account != 0 {
		args = append(args, "account", ownerOf(e))
	}
	if len(e.Changes) > 0 {
		args = append(args, "changes", e.Changes)
	}
	s.core.Logger.Info(message, args...)
}
