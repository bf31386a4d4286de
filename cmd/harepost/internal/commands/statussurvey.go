package commands

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/apicall"
)

// A survey makes the requests of "harepost status", a fixed number whatever the server holds.
type survey struct {
	StatusReport
	ctx   context.Context
	flags remote.AccountFlags
	kind  string // of --kind
	now   time.Time

	isStrict bool

	entries []entry
	reasons []string // why something is unchecked, and what to do

	customers     []entry // the newest first; they do not count toward the verdict
	customerTotal int

	ready         readiness // of the node at --url
	isHarepost    bool      // a response has shown it
	hasList       bool      // the server has listed its conditions
	hasTotals     bool      // the metric has stood in for the list, with the leader's kinds
	isUnavailable bool      // the server could not check a credential, as without a leader

	// The credential that sees most. api is nil without a valid one.
	api        *remote.Session
	isOperator bool
	accountID  string // empty: all accounts

	namesURL bool // suggested commands need the server's URL
}

// listSubjects are unchecked without the server's list.
var listSubjects = []string{"endpoints", "destinations", "dead letters", "queues", "schedules", "certificates", "sources"}

// run fills the report. It fails only if the flags are wrong or the server does not respond.
func (s *survey) run(parsed *kong.Context) error {
	base, h, err := s.flags.HTTP()
	if err != nil {
		return err
	}
	defer h.CloseIdleConnections()
	if err := s.readNode(base, h); err != nil {
		return err
	}
	if err := s.identify(parsed); err != nil {
		return err
	}
	if !s.isHarepost {
		return s.flags.Explain(apicall.ErrForeign)
	}
	if s.api != nil {
		defer s.api.CloseIdleConnections()
		s.askServer()
	} else if !s.isUnavailable {
		s.reasons = append(s.reasons, "these need a valid API key in HAREPOST_API_KEY, or a token in HAREPOST_ADMIN_TOKEN")
	}
	if s.ctx.Err() != nil {
		return exit.ErrInterrupted
	}
	if s.kind != "" && !s.hasList && condition.Find(s.kind) == nil { // a newer server may know more kinds
		return unknownKind(s.kind)
	}
	// The list, /readyz and the metrics overlap. The first to have a kind shows it, with most detail.
	s.addRefusalAndOutages()
	hasSources := false
	if !s.hasList || !s.isOperator {
		hasSources = s.readMetrics(base, h)
	}
	s.addUnreadiness()
	if s.LastDay == nil {
		s.Unchecked = append(s.Unchecked, "deliveries")
	}
	if !s.hasList && !s.hasTotals {
		s.Unchecked = append(s.Unchecked, listSubjects...)
	} else if s.hasList && hasSources {
		s.Unchecked = append(s.Unchecked, "sources")
	}
	if !s.hasTotals && (!s.hasList || !s.isOperator) {
		s.Unchecked = append(s.Unchecked, "disk and cluster")
	}
	return nil
}

// askServer reads the conditions and the statistics, and explains what it cannot read.
func (s *survey) askServer() {
	err := s.readConditions()
	switch {
	case err == nil && !s.isOperator:
		s.reasons = append(s.reasons, "only the operator sees all of the server's own conditions: set HAREPOST_ADMIN_TOKEN")
	case err == nil:
	case remote.LacksScope(err):
		s.reasons = append(s.reasons, "these need a key or token with the scope read")
	case isWithheld(err):
		s.add(entry{
			finding: finding{condition.Warning, "server", fmt.Sprintf("The server does not list its conditions, so this command cannot tell what is wrong: %v", err), ""},
			advice:  "Let the proxy pass GET /v1/conditions, or give the server's own address in --url.",
		})
	case s.ready.Error != "": // addUnreadiness reports the cause
		s.reasons = append(s.reasons, fmt.Sprintf("the conditions could not be read: %v", s.flags.Explain(err)))
		return
	default: // the statistics would only wait for the same failure
		s.addError("server", "", "The conditions could not be read: %v", s.flags.Explain(err))
		return
	}
	if err := s.readStats(); err != nil && !isWithheld(err) {
		s.addError("server", "", "The statistics could not be read: %v", s.flags.Explain(err))
	} else if err != nil && s.hasList {
		s.reasons = append(s.reasons, fmt.Sprintf("GET /v1/stats was refused: %v", err))
	}
}

// isWithheld reports whether err means that the credential or a proxy does not offer a route.
func isWithheld(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && refused.Status < http.StatusInternalServerError && refused.Status != http.StatusTooManyRequests
}

// shows reports whether the report has a condition of a kind.
func (s *survey) shows(kind string) bool {
	return slices.ContainsFunc(s.entries, func(e entry) bool { return e.kind == kind })
}

func (s *survey) add(e entry) { s.entries = append(s.entries, e) }

func (s *survey) addError(check, command, format string, args ...any) {
	s.add(entry{finding: finding{condition.Error, check, fmt.Sprintf(format, args...), command}})
}

func (s *survey) addWarning(check, command, format string, args ...any) {
	s.add(entry{finding: finding{condition.Warning, check, fmt.Sprintf(format, args...), command}})
}
