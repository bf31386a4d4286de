package native

import (
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// A bulkRequest is a request to replay, cancel, change or purge deliveries by filter.
//
// A typo must not widen the filter, so parsing is stricter than elsewhere. A null, empty or
// repeated field is a 400, and matching everything must be explicit.
type bulkRequest struct {
	kind    engine.JobKind
	filter  filter
	given   bool // the query has a filter
	rate    int  // deliveries per second; 0 means unlimited
	allDead bool
	change  []byte // of that kind, still as JSON
}

// MaxRatePerSecond is the highest rate of a job.
const MaxRatePerSecond = 1_000_000

// newBulkRequest returns a request that matches all deliveries to which the kind of job applies.
func newBulkRequest(kind engine.JobKind) *bulkRequest {
	return &bulkRequest{kind: kind, filter: filter{Filter: engine.Filter{Dead: kind != engine.JobCancel, Pending: kind == engine.JobCancel || kind == engine.JobChange}}}
}

// statuses lists the allowed statuses, for error messages.
func (k *bulkRequest) statuses() string {
	switch k.kind {
	case engine.JobCancel:
		return "queued or retrying"
	case engine.JobChange:
		return "queued or retrying, or with change.replay also dead_letter or rejected"
	}
	return "dead_letter or rejected"
}

// setField sets one field of the filter.
func (k *bulkRequest) setField(name, value string) (err error) {
	f := &k.filter
	if !isFilterField(name) {
		return unknownFilterField(name)
	}
	if value == "" {
		return problem.Refused("filter", "field "+problem.Quote([]byte(name))+" is empty; leave it out to mean any")
	}
	if name == "status" {
		f.Status, err = k.status(value)
		return err
	}
	known, err := f.set(name, value)
	if !known {
		return unknownFilterField(name) // ignoring it would widen the filter
	}
	return err
}

func (k *bulkRequest) status(value string) (engine.Status, error) {
	status, ok := engine.ParseStatus(value)
	if ok {
		only := engine.Filter{Dead: k.filter.Dead, Pending: k.filter.Pending}
		ok = only.Wants(status)
	}
	if !ok {
		return 0, problem.Invalid("status", problem.Quote([]byte(value)), k.statuses())
	}
	return status, nil
}

// read reads a bulk operation's body.
func (k *bulkRequest) read(in *fields.Body) error {
	in.Strict()
	if k.kind == engine.JobChange {
		k.change = refuseNull(in.Field("change"), "an object").RawObject()
	}
	k.readFilter(in)
	checkDryRunFields(in)
	if asOf := refuseNull(in.Field("as_of"), "the as_of of a dry run"); asOf.Given() {
		in.Check(k.setAsOf(asOf.Text()))
	}
	k.rate = in.Field("rate_per_second").Int(1, MaxRatePerSecond)
	_, err := in.Finish()
	if err == nil && !in.Has("filter") {
		return problem.Missing("filter", anyFilter)
	}
	return err
}

// checkDryRunFields validates the fields that web.Call.AsksDryRun reads, and reports whether there are any.
func checkDryRunFields(in *fields.Body) (found bool) {
	names := in.Names(jsondec.IsDryRunName)
	for _, name := range append(names, "dry_run") {
		refuseNull(in.Field(name), "true or false").Bool()
	}
	return len(names) > 0
}

const anyFilter = "an object; {} matches everything"

func (k *bulkRequest) readFilter(in *fields.Body) {
	filter := in.Field("filter")
	if filter.Present() && filter.Raw[0] != '{' { // not even an empty list, which may be meant to match nothing
		filter.WrongType(anyFilter)
	}
	for name, value := range filter.Object().All() {
		if jsondec.IsMark(name) {
			continue
		}
		if !isFilterField(name) { // report the name before the value's type
			in.Check(unknownFilterField(name))
		}
		in.Check(k.setField(name, refuseNull(value, "a string; omit it to match any value").Text()))
	}
}

// refuseNull returns f, and records an error if it is null.
func refuseNull(f fields.Field, allowed string) fields.Field {
	if f.IsNull() {
		f.WrongType(allowed)
	}
	return f
}

func (k *bulkRequest) setAsOf(text string) (err error) {
	k.filter.AsOf, err = jsondec.ParseTime("as_of", text)
	return err
}

func (k *bulkRequest) setRate(n int64) error {
	if n < 1 || n > MaxRatePerSecond {
		return problem.Invalid("rate_per_second", strconv.FormatInt(n, 10), "from 1 to "+strconv.Itoa(MaxRatePerSecond))
	}
	k.rate = int(n)
	return nil
}

// parseQuery parses a purge request. Its filter is in the query, because a proxy may drop the body
// of a DELETE.
func (k *bulkRequest) parseQuery(c *web.Call) error {
	in := c.OptionalBody()
	in.Strict()
	hasDryRun := checkDryRunFields(in)
	if _, err := in.Finish(); len(c.HTTP.PostBody()) > 0 && (!hasDryRun || err != nil) {
		return &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "request has a body",
			Detail:  "give the filter as query parameters",
		}
	}
	seen := map[string]bool{}
	for name, value := range c.HTTP.QueryArgs().All() {
		if seen[string(name)] {
			return problem.Refused(problem.Quote(name), "the parameter is there twice")
		}
		seen[string(name)] = true
		if err := k.setParameter(string(name), string(value)); err != nil {
			return err
		}
	}
	switch {
	case k.given && k.allDead:
		return problem.Refused("all", "there is a filter beside it; give one of them")
	case !k.given && !k.allDead:
		return &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "filter is missing",
			Detail:  "select dead letters with query parameters such as host or until, or pass all=true to delete all of them",
		}
	}
	return nil
}

func (k *bulkRequest) setParameter(name, value string) (err error) {
	switch {
	case name == "all":
		k.allDead, err = parseBool(name, value)
	case jsondec.IsDryRunName([]byte(name)):
		if value != "no" && value != "off" {
			_, err = parseBool(name, value)
		}
	case name == "as_of":
		err = k.setAsOf(value)
	case name == "rate_per_second":
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return problem.Invalid(name, problem.Quote([]byte(value)), "a whole number")
		}
		return k.setRate(n)
	default:
		k.given = true
		err = k.setField(name, value)
	}
	return err
}
