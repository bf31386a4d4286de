package native

import (
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/targeturl"
	"github.com/harepost/harepost/internal/weburl"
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
	case "app":
		f.app = value
		return true, checkFilterName(name, value)
	case "endpoint":
		f.endpoint = value
		return true, checkFilterName(name, value)
	}
	switch field := job.FilterField(&f.Filter, name).(type) {
	case *string:
		*field, err = parseFilterText(name, value)
	case *time.Time:
		*field, err = jsondec.ParseTime(name, value)
	case *engine.KeyID:
		var key uint64
		key, err = parseMaker(value)
		*field = engine.KeyID(key)
	default: // also the status, whose words depend on the route
		return false, nil
	}
	return true, err
}

// setOfList sets a parameter of a list of deliveries, and ignores other names.
func (f *filter) setOfList(name, value string) (err error) {
	if name != "status" {
		_, err = f.set(name, value)
		return err
	}
	var known bool
	f.Pending, f.Dead = value == "pending", value == "dead"
	if f.Status, known = engine.ParseStatus(value); !known && !f.Pending && !f.Dead {
		err = problem.Invalid("status", problem.Quote([]byte(value)),
			"one of queued, retrying, delivered, rejected, dead_letter, canceled; or pending or dead for two of them")
	}
	return err
}

// parseFilterText returns the canonical form of a field that is a string.
func parseFilterText(name, value string) (string, error) {
	invalid := func(want string) error { return problem.Invalid(name, problem.Quote([]byte(value)), want) }
	switch name {
	case "destination":
		return parseDestinationName(value)
	case "cause":
		if !causePattern.MatchString(value) {
			return "", invalid("an error code such as timeout or http_status")
		}
	case "response_status":
		if !responseStatusPattern.MatchString(value) {
			return "", invalid("a status such as 503, a class such as 5xx, or none")
		}
	case "host":
		host, err := targeturl.ParseHost(value)
		if err != nil {
			return "", problem.RefusedValue(name, value, err.Error())
		}
		return host, nil
	case "event_type":
		if strings.Contains(value, "*") {
			return "", problem.RefusedValue(name, value, "only a subscription can have a wildcard; give the name of one event type")
		}
		return value, checkFilterName(name, value)
	case "queue", "schedule_id":
		return value, checkFilterName(name, value)
	case "payload":
		if len(value) > fanout.MaxSearchBytes || !utf8.ValidString(value) {
			return "", invalid("a text of at most " + strconv.Itoa(fanout.MaxSearchBytes) + " bytes in UTF-8")
		}
	case "callback_of":
		id, err := engine.ParseDeliveryID(value)
		if err != nil {
			return "", invalid("the id of a delivery, such as hr_...")
		}
		return id.String(), nil
	}
	return value, nil
}

func checkFilterName(field, value string) error {
	if len(value) > maxNameBytes {
		return problem.Invalid(field, problem.Quote([]byte(value)), "at most "+strconv.Itoa(maxNameBytes)+" characters")
	}
	return nil
}

// causes are the error codes of attempts.
var causes = []string{
	"http_status", "timeout", "dns_failure", "connection_refused", "connection_reset", "tls_failure", "invalid_response",
	"address_blocked", "oauth_failure", "credential_error", "script_error", "expired", "canceled",
}

// warnIfEmpty adds a warning for each field with which the filter can match nothing.
func (f *filter) warnIfEmpty(w *jsondec.Warnings) {
	if text := phrase.EmptyPeriod("since", f.Since, "until", f.Until); text != "" {
		w.Warn(text)
	}
	target := strings.ToLower(f.TargetPrefix)
	fitsScheme := func(scheme string) bool {
		return strings.HasPrefix(target, scheme) || strings.HasPrefix(scheme, target)
	}
	if !fitsScheme("https://") && !fitsScheme("http://") {
		w.Warn("target " + problem.Quote([]byte(f.TargetPrefix)) + " matches nothing, because it is compared with the start of the URL: " +
			"begin it with https:// or http://, or filter by host or by a text that the target contains")
	}
	if f.Cause != "" && !slices.Contains(causes, f.Cause) {
		w.Warn("cause " + problem.Quote([]byte(f.Cause)) + " matches nothing: the error codes are " + strings.Join(causes, ", "))
	}
}

var errNoPayloadFilter = &problem.Problem{
	Status:  fasthttp.StatusForbidden,
	Message: "this key is barred from payloads",
	Detail:  "leave out the filter payload, or use a key that may read them",
}

// resolve checks that the caller may use a filter, and looks up its application and endpoint. In a list
// of all accounts, an application narrows the list to its account.
func (h *Handlers) resolve(c *web.Call, f *filter) (err error) {
	if f.Payload != "" && c.Caller.NoPayloads {
		return errNoPayloadFilter
	}
	texts := f.TargetPrefix + " " + f.TargetContains
	hasMask := strings.Count(texts, weburl.Masked) > strings.Count(texts, weburl.Masked+"@") // as in a colleague's link
	f.account, f.HidesURLs = c.Account, hasMask || c.Caller.HidesURLs() && f.TargetPrefix+f.TargetContains+f.Payload != ""
	if f.app != "" {
		if f.account, f.App, err = h.findApp(c.Account, f.app); err != nil {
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
	f.Endpoint = ep.ID
	if errors.Is(err, engine.ErrNotFound) {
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
		accounts = h.Engine.Accounts().IDs()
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

// parseDestinationName returns the canonical name of a destination. A host with a port needs no scheme.
func parseDestinationName(text string) (string, error) {
	ref, err := parseDestination(text)
	if err != nil || ref.Scheme == "" && ref.FlowKey == "" && ref.Port == 0 {
		return "", problem.Invalid("destination", problem.Quote([]byte(text)), "a name such as https://example.com, example.com:443 or flow:KEY")
	}
	d := engine.Delivery{Scheme: ref.Scheme, Host: ref.Host, Port: ref.Port, FlowKey: ref.FlowKey}
	return strings.TrimPrefix(d.Destination(), "://"), nil
}

// filterFields has the name of each field of filterJSON, in order.
var filterFields = func() (names []string) {
	for field := range reflect.TypeFor[filterJSON]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}()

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
	Payload        string `json:"payload,omitzero"`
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

func showFilter(f *engine.Filter) (v filterJSON) {
	for name, text := range job.FilterTexts(f) {
		reflect.ValueOf(&v).Elem().Field(slices.Index(filterFields, name)).SetString(text)
	}
	return v
}
