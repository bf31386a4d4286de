package customers

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/internal/stats"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/customer"
)

const (
	// maxFailingSeries is the number of failing endpoints that get their own metric series.
	maxFailingSeries = 50

	// maxLabelChars bounds a label that has a name or a URL.
	maxLabelChars = 200
)

// UpdateMetrics finds the endpoints that get series: those that are failing, and those among the
// destinations with series. Only the leader has any.
func (s *Service) UpdateMetrics() {
	var reports []*customer.Report
	if s.core.IsLeader() {
		failing, _, _ := s.findFailing(s.stats.FailedEndpoints(stats.Server).List, maxFailingSeries) // the API reports an error
		listed := make(map[[2]string]bool)
		add := func(r *customer.Report) {
			if key := [2]string{r.Account.ID, r.Endpoint.ID}; !listed[key] {
				listed[key], reports = true, append(reports, r)
			}
		}
		for _, e := range failing {
			add(&e.Report)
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
		info := key + "," + label("application", r.App.ID)
		if s.opts.NamesInMetrics {
			info += "," + label("customer", cut(r.App.Name)) + "," + label("url", cut(r.Endpoint.URLWithoutQuery()))
		}
		if r.ConsoleURL != "" {
			info += "," + label("console_url", r.ConsoleURL)
		}
		fmt.Fprintf(out, "harepost_endpoint_info{%s} 1\n", info)
		if r.Health.State == customer.Failing {
			age := max(s.core.Now().Sub(r.Health.FailingSince), 0) / time.Second
			fmt.Fprintf(out, "harepost_endpoint_failing_seconds{%s} %d\n", key, age)
		}
	}
}

// CountFailing returns the numbers of failing endpoints, and of the applications that have one. It
// reads the health of each endpoint whose last attempt has failed.
func CountFailing(s *Service) (endpoints, apps int, err error) {
	failingApps := make(map[stats.Subject]bool)
	for _, r := range s.stats.FailedEndpoints(stats.Server).List {
		if r.FailuresInRow == 0 {
			continue
		}
		e, err := s.examine(r.Subject)
		if err = errors.Join(err, s.core.Err()); err != nil {
			return 0, 0, fmt.Errorf("count the failing endpoints: %w", err)
		}
		if e != nil && e.Health.State == customer.Failing {
			endpoints++
			failingApps[stats.Subject{Account: e.account, ID: e.endpoint.App}] = true
		}
	}
	return endpoints, len(failingApps), nil
}

// labelEscapes has the only escapes that Prometheus accepts, which are fewer than Go's.
var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

func label(name, value string) string { return name + `="` + labelEscapes.Replace(value) + `"` }

// cut returns at most maxLabelChars characters of text, as valid UTF-8.
func cut(text string) string {
	chars := []rune(text)
	return string(chars[:min(len(chars), maxLabelChars)])
}
