package native

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/targeturl"
)

// A filter selects the deliveries of a list or a bulk operation.
type filter struct {
	engine.Filter
	app, endpoint string           // ids or uids, until resolve has looked them up
	account       engine.AccountID // set by resolve
}

// maxNameBytes bounds a uid, an event type, a queue's name or a schedule's id.
const maxNameBytes = 256

// set sets a field that lists and bulk operations share. known is false for other names.
func (f *filter) set(name, value string) (known bool, err error) {
	switch name {
	case "target":
		f.TargetPrefix = value
	case "target_contains":
		f.TargetContains = value
	case "destination":
		f.Destination, err = parseDestinationName(value)
	case "cause":
		if f.Cause = value; !causePattern.MatchString(value) {
			err = problem.Invalid(name, problem.Quote([]byte(value)), "an error code such as timeout or http_status")
		}
	case "response_status":
		if f.ResponseStatus = value; !responseStatusPattern.MatchString(value) {
			err = problem.Invalid(name, problem.Quote([]byte(value)), "a status such as 503, a class such as 5xx, or none")
		}
	case "host":
		if f.Host, err = targeturl.ParseHost(value); err != nil {
			return true, problem.RefusedValue("host", value, err.Error())
		}
	case "label":
		f.Label = value
	case "idempotency_key":
		f.IdempotencyKey = value
	case "ordering_key":
		f.OrderingKey = value
	case "since":
		f.Since, err = jsondec.ParseTime(name, value)
	case "until":
		f.Until, err = jsondec.ParseTime(name, value)
	case "updated_since":
		f.UpdatedSince, err = jsondec.ParseTime(name, value)
	case "failed_since":
		f.FailedSince, err = jsondec.ParseTime(name, value)
	case "app":
		f.app, err = value, checkFilterName(name, value)
	case "endpoint":
		f.endpoint, err = value, checkFilterName(name, value)
	case "event_type":
		f.EventType, err = value, checkFilterName(name, value)
	case "queue":
		f.Queue, err = value, checkFilterName(name, value)
	case "schedule_id":
		f.ScheduleID, err = value, checkFilterName(name, value)
	case "callback_of":
		id, err := engine.ParseDeliveryID(value)
		if err != nil {
			return true, problem.Invalid(name, problem.Quote([]byte(value)), "the id of a delivery, such as hr_...")
		}
		f.CallbackOf = id.String()
	case "key_id":
		f.KeyID, err = parseMaker(value)
	default:
		return false, nil
	}
	return true, err
}

func checkFilterName(field, value string) error {
	if len(value) > maxNameBytes {
		return problem.Invalid(field, problem.Quote([]byte(value)), "at most "+strconv.Itoa(maxNameBytes)+" characters")
	}
	return nil
}

// resolve looks up a filter's application and endpoint. In a list of all accounts, an application
// narrows the list to its account.
func (h *Handlers) resolve(f *filter, a engine.AccountID) (err error) {
	if f.account = a; f.app != "" {
		if f.account, f.App, err = h.findApp(a, f.app); err != nil {
			return err
		}
	}
	if id, isID := fanout.EndpointPrefix.Parse(f.endpoint); isID && !id.IsZero() || f.endpoint == "" {
		f.Endpoint = id // that also serves for a deleted endpoint
		return nil
	}
	if f.app == "" {
		return problem.Invalid("endpoint", problem.Quote([]byte(f.endpoint)), "an id such as ep_..., or a uid together with app")
	}
	ep, err := h.Engine.Catalog().Endpoint(h.Context, f.account, f.App, f.endpoint)
	if f.Endpoint = ep.ID; errors.Is(err, engine.ErrNotFound) {
		return errUnknownName("endpoint", f.endpoint, "the application has no endpoint with this id or uid")
	}
	return err
}

// errUnknownName is the response to a filter that names an object which does not exist.
func errUnknownName(field, value, detail string) error {
	return &problem.Problem{Status: fasthttp.StatusNotFound, Message: field + " " + problem.Quote([]byte(value)) + " not found", Detail: detail}
}

// findApp returns the only application with an id or uid in an account, or in engine.AllAccounts.
func (h *Handlers) findApp(a engine.AccountID, ref string) (owner engine.AccountID, id fanout.ID, err error) {
	accounts := []engine.AccountID{a}
	if a == engine.AllAccounts {
		accounts = h.Engine.Accounts()
	}
	for _, a := range accounts {
		switch app, err := h.Engine.Catalog().App(h.Context, a, ref); {
		case errors.Is(err, engine.ErrNotFound):
		case err != nil:
			return 0, id, err
		case !id.IsZero():
			return 0, id, problem.RefusedValue("app", ref, "several accounts have such an application; choose one with account_id")
		default:
			owner, id = a, app.ID
		}
	}
	if id.IsZero() {
		err = errUnknownName("app", ref, "no application has this id or uid")
	}
	return owner, id, err
}

var (
	causePattern          = regexp.MustCompile(`^[a-z_]{1,64}$`)
	responseStatusPattern = regexp.MustCompile(`^([1-9][0-9]{0,2}|[1-9]xx|none)$`) // a receiver can respond with 042
)

// parseDestinationName returns the canonical name of exactly one destination.
func parseDestinationName(text string) (string, error) {
	ref, err := parseDestination(text)
	if err != nil || ref.Scheme == "" && ref.FlowKey == "" {
		return "", problem.Invalid("destination", problem.Quote([]byte(text)), "a name such as https://example.com:443 or flow:KEY")
	}
	d := engine.Delivery{Scheme: ref.Scheme, Host: ref.Host, Port: ref.Port, FlowKey: ref.FlowKey}
	return d.Destination(), nil
}

var filterFields = []string{
	"status", "target", "target_contains", "host", "destination", "cause", "response_status",
	"label", "idempotency_key", "ordering_key", "since", "until", "updated_since", "failed_since",
	"app", "endpoint", "event_type", "queue", "schedule_id", "callback_of", "key_id",
}

func isFilterField(name string) bool { return slices.Contains(filterFields, name) }

func unknownFilterField(name string) *problem.Problem {
	return problem.Refused("filter", "unknown field "+problem.Quote([]byte(name))+
		"; there are "+strings.Join(filterFields, ", "))
}

func parseBool(name, value string) (bool, error) {
	if value != "true" && value != "false" {
		return false, problem.Invalid(name, problem.Quote([]byte(value)), "true or false")
	}
	return value == "true", nil
}

// filterJSON is a filter as it was given. Its times keep their precision.
type filterJSON struct {
	Status         string `json:"status,omitzero"`
	Target         string `json:"target,omitzero"`
	TargetContains string `json:"target_contains,omitzero"`
	Host           string `json:"host,omitzero"`
	Destination    string `json:"destination,omitzero"`
	Cause          string `json:"cause,omitzero"`
	ResponseStatus string `json:"response_status,omitzero"`
	Label          string `json:"label,omitzero"`
	IdempotencyKey string `json:"idempotency_key,omitzero"`
	OrderingKey    string `json:"ordering_key,omitzero"`
	Since          string `json:"since,omitzero"`
	Until          string `json:"until,omitzero"`
	UpdatedSince   string `json:"updated_since,omitzero"`
	FailedSince    string `json:"failed_since,omitzero"`
	App            string `json:"app,omitzero"`
	Endpoint       string `json:"endpoint,omitzero"`
	EventType      string `json:"event_type,omitzero"`
	Queue          string `json:"queue,omitzero"`
	ScheduleID     string `json:"schedule_id,omitzero"`
	CallbackOf     string `json:"callback_of,omitzero"`
	KeyID          string `json:"key_id,omitzero"`
}

func showFilter(f *engine.Filter) filterJSON {
	v := filterJSON{
		Target: f.TargetPrefix, TargetContains: f.TargetContains, Host: f.Host, Destination: f.Destination,
		Cause: f.Cause, ResponseStatus: f.ResponseStatus, Label: f.Label, IdempotencyKey: f.IdempotencyKey,
		OrderingKey: f.OrderingKey, Since: filterTime(f.Since), Until: filterTime(f.Until),
		UpdatedSince: filterTime(f.UpdatedSince), FailedSince: filterTime(f.FailedSince),
		App: filterID(fanout.AppPrefix, f.App), Endpoint: filterID(fanout.EndpointPrefix, f.Endpoint), EventType: f.EventType,
		Queue: f.Queue, ScheduleID: f.ScheduleID, CallbackOf: f.CallbackOf, KeyID: showMaker(f.KeyID),
	}
	if f.Status != 0 {
		v.Status = f.Status.String()
	}
	return v
}

func filterID(p fanout.Prefix, id fanout.ID) string {
	if id.IsZero() {
		return ""
	}
	return p.Format(id)
}

func filterTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}
