package resource

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/targeturl"
	"github.com/harepost/harepost/engine"
)

// ListDestinations handles GET /v1/destinations.
func (h *Handlers) ListDestinations(c *Call) error {
	q := engine.DestinationQuery{Limit: defaultPage}
	w := jsondec.Warnings{Limit: h.MaxWarnings}
	for k, v := range c.HTTP.QueryArgs().All() {
		if len(v) == 0 && mayBeEmpty(string(k)) {
			continue
		}
		known, err := destinationParameter(&q, string(k), string(v))
		if err != nil {
			return err
		}
		if !known {
			w.UnknownParameter(string(k))
		}
	}
	if q.ByPending && q.After != 0 {
		return problem.Refused("cursor", "a list that is sorted by pending has one page")
	}
	if q.URLs && q.Limit > maxPageWithURLs {
		q.Limit = maxPageWithURLs
	}
	list, next, err := h.Engine.Destinations(h.Context, c.Account, q)
	if err != nil {
		return err
	}
	h.writeDestinations(c, list, next, &w)
	return nil
}

// destinationParameter reads one parameter of a list of destinations.
func destinationParameter(q *engine.DestinationQuery, name, value string) (known bool, err error) {
	switch name {
	case "limit":
		q.Limit, err = parseLimit(value)
	case "cursor":
		if q.After, err = strconv.ParseUint(value, 16, 64); err != nil || len(value) != 16 {
			err = problem.Invalid("cursor", problem.Quote([]byte(value)), "the next_cursor of the previous page, unchanged")
		}
	case "host":
		if q.Host, err = targeturl.ParseHost(value); err != nil {
			err = problem.RefusedValue("host", value, err.Error())
		}
	case "prefix":
		q.Prefix = value
	case "state":
		var ok bool
		if q.State, ok = destinationStates[value]; !ok {
			err = problem.Invalid("state", problem.Quote([]byte(value)), "one of paused, breaker, failing, waiting")
		}
	case "sort":
		if q.ByPending = value == "pending"; !q.ByPending {
			err = problem.Invalid("sort", problem.Quote([]byte(value)), "pending")
		}
	case "urls":
		q.URLs, err = parseURLs(value)
	case "account_id": // read during authorization
	default:
		return false, nil
	}
	return true, err
}

// maxPageWithURLs is the maximum page size when each destination's URLs are listed too.
const maxPageWithURLs = 25

func parseURLs(value string) (bool, error) {
	if value != "true" && value != "false" {
		return false, problem.Invalid("urls", problem.Quote([]byte(value)), "true or false")
	}
	return value == "true", nil
}

// parseRef returns the destination, or the URL within it, that the request names.
func parseRef(c *Call, w *jsondec.Warnings) (ref engine.DestinationRef, err error) {
	if ref, err = parseDestination(c.Param); err != nil {
		return ref, err
	}
	for k, v := range c.HTTP.QueryArgs().All() {
		switch value := string(v); string(k) {
		case "path":
			if !strings.HasPrefix(value, "/") || strings.ContainsAny(value, "?#") || ref.FlowKey != "" {
				return ref, problem.RefusedValue("path", value, "it must begin with / and have no query, and a flow has none")
			}
			ref.Path = value
		case "urls":
			if ref.URLs, err = parseURLs(value); err != nil {
				return ref, err
			}
		case "account_id": // read during authorization
		default:
			w.UnknownParameter(string(k))
		}
	}
	return ref, nil
}

var destinationStates = map[string]engine.DestinationState{
	"paused":  engine.PausedDestination,
	"breaker": engine.BrokenDestination,
	"failing": engine.FailingDestination,
	"waiting": engine.WaitingDestination,
}

// GetDestination handles GET /v1/destinations/{host}, which lists all destinations on the host.
func (h *Handlers) GetDestination(c *Call) error {
	w := &jsondec.Warnings{Limit: h.MaxWarnings}
	ref, err := parseRef(c, w)
	if err != nil {
		return err
	}
	list, err := h.Engine.DestinationsOf(h.Context, c.Account, ref)
	if err != nil {
		return err
	}
	h.writeDestinations(c, list, 0, w)
	return nil
}

// ChangeDestination handles PATCH /v1/destinations/{host}. Null removes a limit.
func (h *Handlers) ChangeDestination(c *Call) error {
	var change engine.DestinationChange
	w, err := jsondec.ParseObject(c.HTTP.PostBody(), h.MaxWarnings, func(d *jsondec.Decoder, name []byte) error {
		return destinationField(d, name, &change)
	})
	if err != nil {
		return err
	}
	return h.changeDestinations(c, change, w)
}

func destinationField(d *jsondec.Decoder, name []byte, change *engine.DestinationChange) error {
	switch string(name) {
	case "rate":
		rate, _, err := sendreq.ReadRate(d, "rate")
		change.Rate = &rate
		return err
	case "parallelism":
		n, _, err := sendreq.ReadParallelism(d, "parallelism")
		change.Parallelism = &n
		return err
	}
	return d.SkipUnknown(name)
}

// PauseDestination handles POST /v1/destinations/{host}/pause.
func (h *Handlers) PauseDestination(c *Call) error { return h.setPaused(c, true) }

// ResumeDestination handles POST /v1/destinations/{host}/resume.
func (h *Handlers) ResumeDestination(c *Call) error { return h.setPaused(c, false) }

func (h *Handlers) setPaused(c *Call, paused bool) error {
	w, err := jsondec.ParseEmptyObject(c.HTTP.PostBody(), h.MaxWarnings)
	if err != nil {
		return err
	}
	return h.changeDestinations(c, engine.DestinationChange{Paused: &paused}, w)
}

func (h *Handlers) changeDestinations(c *Call, change engine.DestinationChange, w *jsondec.Warnings) error {
	ref, err := parseRef(c, w)
	if err != nil {
		return err
	}
	list, err := h.Engine.ChangeDestinations(h.Context, c.Account, ref, change)
	if err != nil {
		return err
	}
	h.writeDestinations(c, list, 0, w)
	return nil
}

// parseDestination reads "host", "host:port", "scheme://host:port" or "flow:KEY".
func parseDestination(text string) (ref engine.DestinationRef, err error) {
	if key, ok := strings.CutPrefix(text, engine.FlowPrefix); ok {
		if !sendreq.IsFlowKey([]byte(key)) {
			return ref, problem.Refused("host", "what follows flow: is no flow key")
		}
		return engine.DestinationRef{FlowKey: key}, nil
	}
	if scheme, rest, ok := strings.Cut(text, "://"); ok {
		if scheme != "https" && scheme != "http" {
			return ref, problem.Refused("host", "the scheme must be https or http")
		}
		ref.Scheme, text = scheme, strings.TrimSuffix(rest, "/")
	}
	if err := targeturl.ParseAuthority(&ref, text); err != nil {
		return ref, problem.RefusedValue("host", text, err.Error())
	}
	return ref, nil
}

func (h *Handlers) writeDestinations(c *Call, list []engine.Destination, next uint64, w *jsondec.Warnings) {
	now := time.Now()
	b := append(make([]byte, 0, 64+512*len(list)), `{"data":[`...)
	for i := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendDestination(b, &list[i], now)
	}
	b = append(b, `],"next_cursor":`...)
	if next == 0 {
		b = append(b, "null"...)
	} else {
		hex := strconv.FormatUint(next, 16)
		b = append(b, '"')
		b = append(b, strings.Repeat("0", 16-len(hex))...)
		b = append(append(b, hex...), '"')
	}
	b = w.AppendWarnings(b)
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
}

func appendDestination(b []byte, d *engine.Destination, now time.Time) []byte {
	b = append(b, `{"destination":`...)
	b = jsonenc.AppendString(b, d.Name.String())
	b = append(b, `,"kind":`...)
	kind := d.Name.Kind.String()
	if d.Name.IsURL() {
		kind = "url"
	}
	b = jsonenc.AppendString(b, kind)
	b = append(b, `,"pending":`...)
	b = strconv.AppendInt(b, d.Pending, 10)
	b = append(b, `,"in_flight":`...)
	b = strconv.AppendInt(b, int64(d.InFlight), 10)
	b = append(b, `,"limit":`...)
	b = jsonenc.AppendIntOrNull(b, d.Limit)
	b = append(b, `,"parallelism":`...)
	b = jsonenc.AppendIntOrNull(b, d.Parallelism)
	b = append(b, `,"rate":`...)
	b = jsonenc.AppendNumberOrNull(b, d.Rate, d.Rate != 0)
	b = append(b, `,"pace":`...)
	b = jsonenc.AppendNumberOrNull(b, math.Round(d.Pace*1000)/1000, d.Pace != 0)
	b = append(b, `,"paused":`...)
	b = strconv.AppendBool(b, d.Paused)
	b = append(b, `,"breaker":`...)
	b = jsonenc.AppendString(b, breakerNames[d.Breaker])
	b = append(b, `,"probe_at":`...)
	b = jsonenc.AppendTimeOrNull(b, d.ProbeAt)
	b = append(b, `,"retry_after_until":`...)
	b = jsonenc.AppendTimeOrNull(b, d.RetryAfterUntil)
	b = append(b, `,"oldest_due_at":`...)
	b = jsonenc.AppendTimeOrNull(b, d.OldestDue)
	b = append(b, `,"oldest_due_age_seconds":`...)
	b = jsonenc.AppendNumberOrNull(b, d.OldestDueAge(now).Round(time.Millisecond).Seconds(), !d.OldestDue.IsZero())
	b = append(b, `,"success_ratio":`...)
	attempts := d.Successes + d.Failures
	b = jsonenc.AppendNumberOrNull(b, math.Round(10_000*float64(d.Successes)/float64(max(attempts, 1)))/10_000, attempts > 0)
	b = append(b, `,"attempts_per_second":`...)
	b = strconv.AppendFloat(b, math.Round(d.Throughput*1000)/1000, 'f', -1, 64)
	b = append(b, `,"p50_ms":`...)
	b = jsonenc.AppendMillisOrNull(b, d.P50)
	b = append(b, `,"p99_ms":`...)
	b = jsonenc.AppendMillisOrNull(b, d.P99)
	b = append(b, `,"failing_since":`...)
	b = jsonenc.AppendTimeOrNull(b, d.FailingSince)
	b = append(b, `,"last_error":`...)
	b = appendLaneError(b, &d.LastError)
	b = append(b, `,"waiting_for":`...)
	b = jsonenc.AppendStringOrNull(b, d.WaitingFor)
	b = append(b, `,"held_by":`...)
	b = jsonenc.AppendStringOrNull(b, d.HeldBy)
	if d.URLs != nil {
		b = append(b, `,"urls":{"data":[`...)
		for i := range d.URLs.List {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendDestination(b, &d.URLs.List[i], now)
		}
		b = append(b, `],"more":`...)
		b = append(strconv.AppendInt(b, int64(d.URLs.More), 10), '}')
	}
	return append(b, '}')
}

var breakerNames = [...]string{
	engine.BreakerClosed: "closed", engine.BreakerOpen: "open", engine.BreakerHalfOpen: "half_open",
}

func appendLaneError(b []byte, e *engine.LaneError) []byte {
	if e.Code == "" {
		return append(b, "null"...)
	}
	b = append(b, `{"code":`...)
	b = jsonenc.AppendString(b, e.Code)
	b = append(b, `,"http_status":`...)
	b = jsonenc.AppendIntOrNull(b, e.HTTPStatus)
	b = append(b, `,"at":`...)
	return append(jsonenc.AppendTime(b, e.At), '}')
}
