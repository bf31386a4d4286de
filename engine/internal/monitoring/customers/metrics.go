package customers

import (
	"fmt"
	"io"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/weburl"
)

const (
	// maxFailingSeries is the number of failing endpoints that get their own metric series. As many
	// of the companies' own get one besides.
	maxFailingSeries = 50

	// maxLabelChars bounds a label that has a name or a URL.
	maxLabelChars = 200
)

// UpdateMetrics finds the endpoints that get series: those that are failing, and those among the
// destinations with series. Only the leader has any.
func (s *Service) UpdateMetrics() {
	var reports []*fanout.EndpointReport
	if s.core.IsLeader() {
		counted, _ := s.failedEndpoints(stats.Server) // the API and the conditions report an error
		failing, _, _ := s.findFailing(counted.List, maxFailingSeries)
		listed := make(map[[2]string]bool)
		add := func(r *fanout.EndpointReport) {
			if key := [2]string{r.Account.ID, r.Endpoint.ID}; !listed[key] {
				listed[key], reports = true, append(reports, r)
			}
		}
		for _, c := range s.opts.Watched() {
			isFailing := c.Kind == condition.EndpointFailing || c.Kind == condition.EndpointBlocked
			if !isFailing || c.Subject.IsCustomer || len(reports) == maxFailingSeries {
				continue
			}
			if r := s.OfDestination(c.Subject.Account, lane.FlowPrefix+c.Subject.ID); r != nil {
				add(r)
			}
		}
		for _, e := range failing {
			add(&e.EndpointReport)
		}
		for a, name := range s.destinations.WithSeries {
			if r := s.OfDestination(uint64(a), name.String()); r != nil {
				add(r)
			}
		}
	}
	s.measured.Store(&reports)
}

// WriteMetrics writes the metrics of endpoints in Prometheus text format.
func (s *Service) WriteMetrics(out io.Writer) {
	reports := s.measured.Load()
	if reports == nil {
		return
	}
	for _, r := range *reports {
		key := label("account", r.Account.ID) + "," + label("destination", lane.FlowPrefix+r.Endpoint.ID)
		owner := condition.CustomerOwner
		if r.IsInbox {
			owner = condition.CompanyOwner
		}
		info := key + "," + label("application", r.App.ID) + "," + label("owner", string(owner))
		if s.opts.NamesInMetrics {
			info += "," + label("customer", cut(r.App.Name)) + "," + label("url", cut(weburl.HideSecrets(r.Endpoint.URLWithoutQuery())))
		}
		if r.ConsoleURL != "" {
			info += "," + label("console_url", r.ConsoleURL)
		}
		fmt.Fprintf(out, "harepost_endpoint_info{%s} 1\n", info)
		if r.Health.State == fanout.StateFailing {
			age := max(s.core.Now().Sub(r.Health.FailingSince), 0) / time.Second
			fmt.Fprintf(out, "harepost_endpoint_failing_seconds{%s} %d\n", key, age)
		}
	}
}

// CountFailing returns the numbers of failing endpoints, and of the applications that have one. It
// finds them as ReportEndpoints does.
func (s *Service) CountFailing() (endpoints, apps int, err error) {
	failingApps := make(map[stats.Subject]bool)
	err = s.eachAccount(account.All, func(a account.ID) error {
		return s.eachFailing(a, func(e *examined) {
			endpoints++
			failingApps[stats.Subject{Account: a, ID: e.endpoint.App}] = true
		})
	})
	if err != nil {
		return 0, 0, fmt.Errorf("count the failing endpoints: %w", err)
	}
	return endpoints, len(failingApps), nil
}

func label(name, value string) string { return name + "=" + phrase.MetricLabel(value) }

// cut returns at most maxLabelChars characters of text, as valid UTF-8.
func cut(text string) string {
	chars := []rune(text)
	return string(chars[:min(len(chars), maxLabelChars)])
}
