package server

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/lineage"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/private"
)

// certificateNotice is how long before its expiry a certificate of the server is reported.
const certificateNotice = 14 * 24 * time.Hour

// registerReporters adds the conditions that only the process knows to the engine's.
func (srv *Server) registerReporters() {
	board := private.Of(srv.engine).Conditions
	board.Register("memory and certificates", condition.Node, srv.reportProcess)
	if srv.backups != nil {
		board.Register("backups", condition.Server, srv.backups.ReportConditions)
		board.Register("backup target", condition.Node, srv.backups.ReportTarget)
	} else {
		board.Register("backups", condition.Server, srv.reportNoBackups)
	}
}

func (srv *Server) reportProcess(s *condition.Survey) error {
	if d := srv.memory.budget.Division(); d.IsShort() {
		s.Add(condition.Condition{
			Kind: condition.MemoryShort, Subject: condition.Subject{Type: condition.OfServer},
			Cause: fmt.Sprintf("The server needs more memory than its budget of %s leaves, so it may slow down or be killed.", phrase.Bytes(d.TotalBytes)),
		})
	}
	if srv.blocksEvents() {
		s.Add(condition.Condition{
			Kind: condition.EventsBlocked, Subject: condition.Subject{Type: condition.OfServer},
			Cause: "Operator events cannot be delivered, because --events-url has a link-local address, or one of the server's own.",
		})
	}
	checkCertificate := func(use string, end time.Time) {
		if since := end.Add(-certificateNotice); since.Before(s.Now) {
			s.Add(condition.Condition{
				Kind: condition.ServerCertificate, Subject: condition.Subject{Type: condition.OfServer, ID: use}, Since: since, ExpiresAt: end,
				Cause: fmt.Sprintf("The certificate of the %s is valid until %s.", use, end.UTC().Format(time.RFC3339)),
			})
		}
	}
	if srv.cfg.certificate != nil {
		checkCertificate("API", srv.cfg.certificate.notAfter())
	}
	if srv.cluster != nil && srv.cluster.certs != nil {
		checkCertificate("cluster", srv.cluster.certs.NotAfter())
	}
	return nil
}

// reportNoBackups reports a server that has an account, and so something to lose.
func (srv *Server) reportNoBackups(s *condition.Survey) error {
	if srv.lineage().Mode == lineage.Active && hasAccounts(srv.engine) {
		s.Add(condition.Condition{
			Kind: condition.NoBackups, Subject: condition.Subject{Type: condition.OfBackups},
			Cause: "The server has data, and schedules no backups.", Command: condition.Command("backup --help"),
		})
	}
	return nil
}
