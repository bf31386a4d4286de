package receivers

import (
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/catalog"
	"github.com/harepost/harepost/engine/internal/events"
	"github.com/harepost/harepost/internal/credential"
)

// A Certificate is the expiry of the certificates of an endpoint or a stored credential.
type Certificate struct {
	catalog.Holder
	ExpiresAt time.Time
}

// Certificates returns up to limit certificates of an account, or of all for 0, that expire before a
// time. Those that expire first come first.
func (s *Service) Certificates(a account.ID, before time.Time, limit int) (first []Certificate, total int, err error) {
	return s.certificates(a, time.Time{}, before, limit)
}

func (s *Service) certificates(a account.ID, after, before time.Time, limit int) (first []Certificate, total int, err error) {
	accounts := []account.ID{a}
	if a == 0 {
		accounts = s.opts.Core.State().Directory().Accounts()
	}
	trim := func() {
		slices.SortStableFunc(first, func(x, y Certificate) int { return x.ExpiresAt.Compare(y.ExpiresAt) })
		first = first[:min(len(first), limit)]
	}
	for _, a := range accounts {
		err := catalog.EachCertificate(s.opts.Catalog, a, func(h catalog.Holder, at time.Time) {
			if at.After(after) && at.Before(before) {
				if first, total = append(first, Certificate{h, at}), total+1; len(first) > 2*limit {
					trim()
				}
			}
		})
		if err != nil {
			return nil, 0, err
		}
	}
	trim()
	return first, total, nil
}

const (
	checkInterval = 5 * time.Second  // for a changed certificate
	scanInterval  = 10 * time.Minute // otherwise

	maxWatched = 1000 // certificates that are reported
	maxSeries  = 50
)

// stages are the times left at which a certificate is reported again.
var stages = [...]time.Duration{credential.ExpiryWarning, 7 * 24 * time.Hour, 24 * time.Hour, 0}

// A Watcher reports the certificates that expire within 30 days, or have expired within 30 days, in
// metrics and operator events. Only the leader does, so a new one may repeat an event.
type Watcher struct {
	service *Service
	events  *events.Reporter

	// Owned by Run.
	scanned  time.Time
	changes  uint64
	reported map[Certificate]int // the number of stages

	expiring atomic.Pointer[expiring]
}

type expiring struct {
	first []Certificate
	total int
}

// NewWatcher returns a Watcher.
func NewWatcher(s *Service, r *events.Reporter) *Watcher { return &Watcher{service: s, events: r} }

// Run watches until the engine stops.
func (w *Watcher) Run() {
	c, tick := w.service.opts.Core, time.Tick(checkInterval)
	for {
		select {
		case <-tick:
			w.Check()
		case <-c.Context().Done():
			return
		}
	}
}

// Check is one round of Run.
func (w *Watcher) Check() {
	c := w.service.opts.Core
	now, changes := c.Now(), catalog.CertificateChanges(w.service.opts.Catalog)
	if !c.IsLeader() {
		w.expiring.Store(nil)
		w.scanned = time.Time{} // so that its next term begins with a scan
		return
	}
	if changes == w.changes && now.Sub(w.scanned).Abs() < scanInterval {
		return
	}
	first, total, err := w.service.certificates(0, now.Add(-credential.ExpiryWarning), now.Add(credential.ExpiryWarning), maxWatched)
	if w.scanned, w.changes = now, changes; err != nil {
		if c.Err() == nil {
			c.Logger.Error("the expiry of certificates cannot be read", "error", err)
		}
		return
	}
	w.expiring.Store(&expiring{first, total})
	reported := make(map[Certificate]int, len(first))
	for _, cert := range first {
		reached := len(slices.DeleteFunc(slices.Clone(stages[:]), func(left time.Duration) bool { return cert.ExpiresAt.Sub(now) > left }))
		if reported[cert] = w.reported[cert]; reached > reported[cert] && w.events.ReportCertificate(cert.Account, cert.Endpoint, cert.Name, cert.ExpiresAt) {
			reported[cert] = reached
		}
	}
	w.reported = reported
}

// WriteMetrics writes the metrics of certificates in Prometheus text format.
func (w *Watcher) WriteMetrics(out io.Writer) {
	e := w.expiring.Load()
	if e == nil {
		e = new(expiring)
	}
	fmt.Fprintf(out, "harepost_certificates_expiring %d\n", e.total)
	for _, cert := range e.first[:min(len(e.first), maxSeries)] {
		holder := "credential:" + cert.Name
		if cert.Name == "" {
			holder = fanout.EndpointPrefix.Format(cert.Endpoint)
		}
		left := cert.ExpiresAt.Sub(w.service.opts.Core.Now()) / time.Second
		fmt.Fprintf(out, "harepost_certificate_expiry_seconds{account=%q,holder=%q} %d\n", cert.Account, holder, left)
	}
}
