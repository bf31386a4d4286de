package commands

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/internal/apicall"
)

// A survey makes the requests of "harepost status", a fixed number whatever the server holds.
type survey struct {
	StatusReport
	ctx   context.Context
	flags remote.AccountFlags
	now   time.Time

	hasSources bool            // the metrics have shown some
	isHarepost bool            // a response has shown it
	reported   map[string]bool // destinations that have a finding, by account and name

	// These come from the metrics, for a status of all accounts.
	pausedQueues int
	scheduleLag  time.Duration

	// The credential that sees most. api is nil without a valid one.
	api        *remote.Session
	isOperator bool
	accountID  string // empty: all accounts
}

// run fills the report. It fails only if the flags are wrong or the server does not respond.
func (s *survey) run(parsed *kong.Context) error {
	if err := s.checkServer(); err != nil {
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
	}
	s.reported = map[string]bool{}
	mayContinue := s.api != nil
	for _, check := range []struct {
		subject string
		run     func() error
	}{
		{"deliveries", s.checkStats}, {"endpoints", s.checkEndpoints}, {"destinations", s.checkDestinations}, {"dead letters", s.checkDeadLetters},
		{"queues", s.checkQueues}, {"schedules", s.checkSchedules}, {"certificates", s.checkCertificates}, {"sources", s.checkSources},
	} {
		var err error
		if mayContinue {
			if err = check.run(); err == nil {
				continue
			}
		}
		s.Unchecked = append(s.Unchecked, check.subject)
		if err != nil && !isWithheld(err) { // the other checks would only wait for the same failure
			mayContinue = false
			s.addError("server", "", "the %s could not be read: %v", check.subject, s.flags.Explain(err))
		}
	}
	if s.ctx.Err() != nil {
		return exit.ErrInterrupted
	}
	return nil
}

// isWithheld reports whether err means that the credential, the server's version or a proxy does not
// offer a route.
func isWithheld(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && refused.Status < http.StatusInternalServerError && refused.Status != http.StatusTooManyRequests
}

func (s *survey) addError(check, command, format string, args ...any) {
	s.Findings = append(s.Findings, finding{severityError, check, fmt.Sprintf(format, args...), command})
}

func (s *survey) addWarning(check, command, format string, args ...any) {
	s.Findings = append(s.Findings, finding{severityWarning, check, fmt.Sprintf(format, args...), command})
}
