package customers

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/weburl"
)

// A Service names customers, and judges the health of their endpoints. It is safe for concurrent use.
type Service struct {
	core         *core.Core
	catalog      *catalog.Service
	destinations *destinations.Reporter
	stats        *stats.Collector
	opts         Options

	measured    atomic.Pointer[[]*fanout.EndpointReport] // see UpdateMetrics
	manyBlocked sync.Map                                 // a blockedList by account.ID
}

// Options configure a Service. The fields of engine.Options with these names describe them.
type Options struct {
	ConsoleURL     string
	NamesInMetrics bool

	// Readers is polls.Service.Readers.
	Readers func(account.ID, *fanout.Endpoint) ([]fanout.ConsumerStatus, error)
	// Watched returns the conditions that the leader has last read.
	Watched func() []condition.Condition
	// IsBlocked reports whether the address guard refuses a URL. A name passes unless it resolves before ctx ends.
	IsBlocked func(ctx context.Context, host string, port uint16, restricted bool) bool
}

// New returns a Service.
func New(c *core.Core, cat *catalog.Service, d *destinations.Reporter, st *stats.Collector, o Options) *Service {
	return &Service{core: c, catalog: cat, destinations: d, stats: st, opts: o}
}

// OfEndpoint names an endpoint and its application. It returns nil if the endpoint is deleted, cannot
// be read, or receives operational webhooks.
func (s *Service) OfEndpoint(a uint64, app, endpoint [20]byte) *fanout.Customer {
	view, err := s.catalog.ViewByID(account.ID(a), app)
	if err != nil || view.Operational {
		return nil
	}
	ep := view.Endpoint(endpoint)
	if ep == nil {
		return nil
	}
	return new(nameCustomer(view, ep))
}

// OfDestination reports on the endpoint of a destination such as "flow:ep_…", without its last day.
// It returns nil for other destinations, and wherever OfEndpoint does.
func (s *Service) OfDestination(a uint64, name string) *fanout.EndpointReport {
	flow, isFlow := strings.CutPrefix(name, lane.FlowPrefix)
	endpoint, ok := fanout.EndpointPrefix.Parse(flow)
	if !isFlow || !ok {
		return nil
	}
	if e, _ := s.examine(stats.Subject{Account: account.ID(a), ID: endpoint}); e != nil {
		return &e.EndpointReport
	}
	return nil
}

// An examined endpoint has its names, and its health without the last day.
type examined struct {
	fanout.EndpointReport
	account  account.ID
	endpoint *fanout.Endpoint
}

// examine returns nil for an endpoint that is deleted or receives operational webhooks.
func (s *Service) examine(endpoint stats.Subject) (*examined, error) {
	a := endpoint.Account
	owner, view, err := s.findApp(a, s.catalog.AppOfEndpoint(a, endpoint.ID))
	if view == nil {
		return nil, err
	}
	ep := view.Endpoint(endpoint.ID)
	if ep == nil {
		return nil, nil
	}
	health, err := s.presentHealth(a, ep)
	if err != nil {
		return nil, err
	}
	names := nameCustomer(view, ep)
	r := fanout.EndpointReport{Account: owner, Customer: names, Health: health}
	if s.opts.ConsoleURL != "" {
		r.ConsoleURL = s.opts.ConsoleURL + "/apps/" + names.App.ID + "/endpoints/" + names.Endpoint.ID + "?account_id=" + owner.ID
	}
	return &examined{r, a, ep}, nil
}

// findApp returns an application with its account. The view is nil if either is deleted, or if it is
// the hidden application.
func (s *Service) findApp(a account.ID, app fanout.ID) (fanout.AccountName, *catalog.View, error) {
	owner, ok := s.core.State().Directory().Account(a)
	if !ok || app.IsZero() {
		return fanout.AccountName{}, nil, nil
	}
	view, err := s.catalog.ViewByID(a, app)
	if errors.Is(err, fanout.ErrNotFound) || err == nil && view.Operational {
		return fanout.AccountName{}, nil, nil
	}
	return fanout.AccountName{ID: a.String(), Name: owner.Name}, view, err
}

func nameCustomer(view *catalog.View, ep *fanout.Endpoint) fanout.Customer {
	return fanout.Customer{App: nameApp(&view.App), Endpoint: nameEndpoint(ep), IsInbox: !view.IsCustomer()}
}

func nameApp(app *fanout.App) fanout.AppName {
	return fanout.AppName{ID: fanout.AppPrefix.Format(app.ID), UID: app.UID, Name: app.Name}
}

func nameEndpoint(ep *fanout.Endpoint) fanout.EndpointName {
	url := ep.Target.URL
	if ep.UserInfo != "" {
		url = strings.Replace(url, "://", "://"+weburl.Masked+"@", 1)
	}
	return fanout.EndpointName{ID: fanout.EndpointPrefix.Format(ep.ID), UID: ep.UID, URL: url}
}

// Subscribers counts the account's endpoints that have chosen an event type, by name or wildcard. It reads all.
func (s *Service) Subscribers(of uint64, eventType string) (n int, err error) {
	a := account.ID(of)
	err = s.catalog.EachEndpoint(a, func(record.EndpointSummary) bool { return true }, func(ep *fanout.Endpoint) {
		if !ep.HasChosen(eventType) {
			return
		}
		// An inbox's event types are in no catalog, and a deleted application leaves its endpoints for a while.
		if view, err := s.catalog.ViewByID(a, ep.App); err == nil && view.IsCustomer() {
			n++
		}
	})
	return n, err
}
