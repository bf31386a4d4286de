package customers

import (
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/catalog"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/destinations"
	"github.com/harepost/harepost/engine/internal/stats"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/customer"
	"github.com/harepost/harepost/internal/weburl"
)

// A Service implements customer.Service. It is safe for concurrent use.
type Service struct {
	core         *core.Core
	catalog      *catalog.Service
	destinations *destinations.Service
	stats        *stats.Collector
}

// New returns a Service.
func New(c *core.Core, cat *catalog.Service, d *destinations.Service, st *stats.Collector) *Service {
	return &Service{core: c, catalog: cat, destinations: d, stats: st}
}

// OfEndpoint names an endpoint and its application. It returns nil if the endpoint is deleted, cannot
// be read, or receives operational webhooks.
func (s *Service) OfEndpoint(a uint64, app, endpoint [20]byte) *customer.Customer {
	view, err := catalog.ViewByID(s.catalog, account.ID(a), app)
	if err != nil || view.Operational {
		return nil
	}
	ep := view.Endpoint(endpoint)
	if ep == nil {
		return nil
	}
	return &customer.Customer{App: nameApp(&view.App), Endpoint: nameEndpoint(ep)}
}

// OfDestination is OfEndpoint for the name of a destination, such as "flow:ep_…".
func (s *Service) OfDestination(a uint64, name string) *customer.Customer {
	flow, isFlow := strings.CutPrefix(name, lane.FlowPrefix)
	endpoint, ok := fanout.EndpointPrefix.Parse(flow)
	if !isFlow || !ok {
		return nil
	}
	app := catalog.AppOfEndpoint(s.catalog)(account.ID(a), endpoint)
	if app.IsZero() {
		return nil
	}
	return s.OfEndpoint(a, app, endpoint)
}

func nameApp(app *fanout.App) customer.App {
	return customer.App{ID: fanout.AppPrefix.Format(app.ID), UID: app.UID, Name: app.Name}
}

func nameEndpoint(ep *fanout.Endpoint) customer.Endpoint {
	url := ep.Target.URL
	if ep.UserInfo != "" {
		url = strings.Replace(url, "://", "://"+weburl.Masked+"@", 1)
	}
	return customer.Endpoint{ID: fanout.EndpointPrefix.Format(ep.ID), UID: ep.UID, URL: url}
}
