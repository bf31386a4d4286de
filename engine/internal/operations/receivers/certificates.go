package receivers

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/phrase"
)

// A Certificate is the expiry of the certificates of an endpoint or a stored credential.
type Certificate struct {
	catalog.Holder
	ExpiresAt time.Time
}

// Certificates returns up to limit certificates of an account, or of all for 0, that expire before a
// time. Those that expire first come first.
func (s *Service) Certificates(a account.ID, before time.Time, limit int) (first []Certificate, total int, err error) {
	accounts := []account.ID{a}
	if a == 0 {
		accounts = s.opts.Core.State().Directory().Accounts()
	}
	trim := func() {
		slices.SortStableFunc(first, func(x, y Certificate) int { return x.ExpiresAt.Compare(y.ExpiresAt) })
		first = first[:min(len(first), limit)]
	}
	for _, a := range accounts {
		err := s.opts.Catalog.EachCertificate(a, func(h catalog.Holder, at time.Time) {
			if at.Before(before) {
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

// maxSeries bounds the certificates that have a series of their own.
const maxSeries = 50

// WriteCertificateMetrics writes the certificates of a list that expire within 30 days, or have
// expired within 30 days, in Prometheus text format.
func WriteCertificateMetrics(out io.Writer, l condition.List, now time.Time) {
	found := l.Of(condition.CertificateExpiring)
	omitted := l.Totals[condition.CertificateExpiring] - len(found)
	found = slices.DeleteFunc(found, func(c condition.Condition) bool { return now.Sub(c.ExpiresAt) >= credential.ExpiryWarning })
	fmt.Fprintf(out, "harepost_certificates_expiring %d\n", len(found)+omitted)
	slices.SortStableFunc(found, func(x, y condition.Condition) int { // "company" is before "customer"
		return cmp.Or(cmp.Compare(x.Owner(), y.Owner()), x.ExpiresAt.Compare(y.ExpiresAt))
	})
	for _, c := range found[:min(len(found), maxSeries)] {
		holder := c.Subject.ID
		if c.Subject.Type == condition.OfCredential {
			holder = "credential:" + holder
		}
		fmt.Fprintf(out, "harepost_certificate_expiry_seconds{account=%s,holder=%s,owner=%s} %d\n",
			phrase.MetricLabel(account.ID(c.Subject.Account)), phrase.MetricLabel(holder), phrase.MetricLabel(c.Owner()), c.ExpiresAt.Sub(now)/time.Second)
	}
}
