package api

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/api/metricdoc"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/phrase"
)

// codes lists the status codes of the API. Any other is counted as "other", which bounds the number
// of series.
var codes = []int{200, 201, 202, 204, 304, 400, 401, 403, 404, 405, 408, 409, 413, 415, 429, 431, 500, 503, 507}

// latencyBounds are histogram buckets in seconds, from an in-memory read to the slowest lookup.
var latencyBounds = []float64{
	.00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10,
}

// apiMetrics holds the metrics of the API itself.
type apiMetrics struct {
	set     *metrics.Set
	unknown *routeMetrics                  // unknown paths and requests that could not be read
	routes  []atomic.Pointer[routeMetrics] // by web.Resource.Index; nil until the series exist
	adding  sync.Mutex                     // serializes addRoute

	// building lets one page be built at a time. A page costs milliseconds and needs no
	// key, so concurrent requests could otherwise occupy every processor.
	building sync.Mutex

	tokenAdvice sync.Once // see adviseToken
}

// routeMetrics count the responses of one route.
type routeMetrics struct {
	codes   [600]*metrics.Counter
	latency func() *metrics.PrometheusHistogram // creates it at the first request, since most routes get none
}

func newMetrics(set *metrics.Set, router *web.Router) *apiMetrics {
	m := &apiMetrics{set: set, routes: make([]atomic.Pointer[routeMetrics], len(router.Resources))}
	m.unknown = m.newRoute("other", codes)
	m.unknown.latency() // so that the first scrape has the metric's name
	for _, r := range router.Resources {
		if !r.Dialect.LazyMetrics {
			m.addRoute(r)
		}
	}
	return m
}

// addRoute creates the series of a resource, unless they exist.
func (m *apiMetrics) addRoute(r *web.Resource) *routeMetrics {
	m.adding.Lock()
	defer m.adding.Unlock()
	rm := &m.routes[r.Index]
	if rm.Load() == nil {
		rm.Store(m.newRoute(r.Path, slices.Concat(codes, r.Dialect.Statuses)))
	}
	return rm.Load()
}

func (m *apiMetrics) newRoute(path string, codes []int) *routeMetrics {
	rm := &routeMetrics{}
	other := m.set.NewCounter(fmt.Sprintf("harepost_api_requests_total{route=%s,code=\"other\"}", phrase.MetricLabel(path)))
	for i := range rm.codes {
		rm.codes[i] = other
	}
	for _, code := range codes {
		name := fmt.Sprintf("harepost_api_requests_total{route=%s,code=\"%d\"}", phrase.MetricLabel(path), code)
		rm.codes[code] = m.set.NewCounter(name)
	}
	name := fmt.Sprintf("harepost_api_request_duration_seconds{route=%s}", phrase.MetricLabel(path))
	rm.latency = sync.OnceValue(func() *metrics.PrometheusHistogram { return m.set.NewPrometheusHistogramExt(name, latencyBounds) })
	return rm
}

// observe counts one response; r is nil for an unknown path.
func (m *apiMetrics) observe(r *web.Resource, code int, took time.Duration) {
	rm := m.unknown
	if r != nil {
		if rm = m.routes[r.Index].Load(); rm == nil {
			rm = m.addRoute(r)
		}
	}
	if code < 0 || code >= len(rm.codes) {
		code = 0
	}
	rm.codes[code].Inc()
	rm.latency().Update(took.Seconds())
}

// metricsPageBytes is the estimated size of a scrape.
const metricsPageBytes = 256 << 10

// metricsFor returns the handler of GET /metrics. It refuses no credential, because a revoked token must
// not silence the alerts.
func (s *Server) metricsFor(isOperator func(*fasthttp.RequestHeader) bool) web.Handler {
	return func(c *web.Call) error { return s.writeMetrics(c, isOperator(&c.HTTP.Request.Header)) }
}

func (s *Server) writeMetrics(c *web.Call, showsNames bool) error {
	if err := c.ReserveResponse(metricsPageBytes); err != nil {
		return err
	}
	s.metrics.building.Lock()
	defer s.metrics.building.Unlock()
	c.HTTP.Response.Header.SetContentType("text/plain; version=0.0.4; charset=utf-8")
	c.HTTP.SetStatusCode(fasthttp.StatusOK)
	w := new(bytes.Buffer)
	s.metrics.set.WritePrometheus(w)
	s.sources.WriteMetrics(w, showsNames)
	if s.o.Metrics != nil {
		s.o.Metrics(w)
	}
	page := w.Bytes()
	if !showsNames {
		page = withoutNames(page)
		s.adviseToken(c.HTTP.UserAgent())
	}
	c.HTTP.SetBody(metricdoc.Describe(page))
	return nil
}

// adviseToken logs once why a scrape lacks series, since a scraper shows no error for them. The command status
// reads the page too, but needs no names.
func (s *Server) adviseToken(userAgent []byte) {
	if bytes.HasPrefix(userAgent, []byte(apicall.CommandLineAgent)) {
		return
	}
	s.metrics.tokenAdvice.Do(func() {
		s.env.Log.Info("/metrics was read without a valid operator token, so it had all counts but no names; " +
			"if your scraper needs the names, give it the token of: harepost operator-tokens create --name prometheus --scope read --no-payloads")
	})
}

// withoutNames drops the series of single accounts. Every series that names a destination, a queue or an
// endpoint is one of them.
func withoutNames(page []byte) []byte {
	counts := make([]byte, 0, len(page))
	for line := range bytes.Lines(page) {
		if !bytes.Contains(line, []byte(`account="`)) {
			counts = append(counts, line...)
		}
	}
	return counts
}
