package qstash

import (
	"cmp"
	"encoding/json/jsontext"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/targeturl"
	"github.com/harepost/harepost/internal/weburl"
)

// A filter selects among the messages of /v2, and never another delivery of the account. A message
// must match one value of each field that is given.
type filter struct {
	values       map[string]valueSet // by the names in matchers
	since, until time.Time           // since <= t < until; either may be zero
	count        int                 // 0: not given
	cursor       position

	// ids has the messages that a field names. Unless it is nil, no other message can match.
	ids []engine.DeliveryID
}

type valueSet map[string]bool

// matchers has the fields that may be repeated.
var matchers = map[string]func(*engine.Delivery, valueSet) bool{
	"messageIds":     func(d *engine.Delivery, v valueSet) bool { return v[messageID(d.ID)] },
	"dlqIds":         func(d *engine.Delivery, v valueSet) bool { return d.Status.Dead() && v[dlqID(d)] },
	"url":            func(d *engine.Delivery, v valueSet) bool { return v[d.Target] || v[weburl.HideSecrets(d.Target)] },
	"topicName":      func(d *engine.Delivery, v valueSet) bool { return v[d.QStash.Group] },
	"queueName":      func(d *engine.Delivery, v valueSet) bool { return v[d.Queue] },
	"scheduleId":     func(d *engine.Delivery, v valueSet) bool { return v[d.ScheduleID] },
	"flowControlKey": func(d *engine.Delivery, v valueSet) bool { return v[d.FlowKey] },
	"callerIp":       func(d *engine.Delivery, v valueSet) bool { return v[d.QStash.CallerIP] },
	"responseStatus": func(d *engine.Delivery, v valueSet) bool { return v[strconv.Itoa(d.LastStatus)] },
	"label": func(d *engine.Delivery, v valueSet) bool {
		return slices.ContainsFunc(d.Labels, func(label string) bool { return v[label] })
	},
	"host": func(d *engine.Delivery, v valueSet) bool {
		return v[d.Host] || v[net.JoinHostPort(d.Host, strconv.Itoa(int(d.Port)))]
	},
	"path": func(d *engine.Delivery, v valueSet) bool {
		u, err := weburl.Parse(d.Target)
		return err == nil && (v[cmp.Or(u.Path, "/")] || v[u.EscapedPath()] || v[weburl.HideSecrets(u.EscapedPath())])
	},
}

// otherSpellings maps the further names of fields to the names in matchers.
var otherSpellings = map[string]string{"messageId": "messageIds", "callerIP": "callerIp"}

func (f *filter) matches(d *engine.Delivery) bool {
	if !d.QStash.Enabled {
		return false
	}
	for name, values := range f.values {
		if !matchers[name](d, values) {
			return false
		}
	}
	return true
}

// cutURLFields moves the fields that concern the URL to a filter of their own.
func (f *filter) cutURLFields() *filter {
	byURL := &filter{values: map[string]valueSet{}}
	for _, name := range []string{"url", "host", "path"} {
		if values := f.values[name]; values != nil {
			byURL.values[name] = values
			delete(f.values, name)
		}
	}
	return byURL
}

// matchesURL is matches for a message with a URL that it has or once had.
func (f *filter) matchesURL(d *engine.Delivery, url string) bool {
	if len(f.values) == 0 || url == d.Target {
		return f.matches(d)
	}
	former := *d
	former.Target, former.Host = url, ""
	if u, err := weburl.Parse(url); err == nil {
		former.Host, _ = targeturl.ParseHost(u.Hostname())
		port, _ := strconv.ParseUint(u.Port(), 10, 16)
		former.Port = cmp.Or(uint16(port), map[string]uint16{"http": 80, "https": 443}[u.Scheme])
	}
	return f.matches(&former)
}

// readListFilter reads the filter of a list, whose count is at most maxCount. It ignores unknown
// and empty parameters.
func readListFilter(c *web.Call, maxCount int) (*filter, error) {
	f := &filter{values: map[string]valueSet{}}
	for name, value := range c.HTTP.QueryArgs().All() {
		if len(value) == 0 || !isFilterField(string(name)) {
			continue
		}
		if err := f.set(string(name), string(value)); err != nil {
			return nil, err
		}
	}
	f.count = min(cmp.Or(f.count, defaultCount), maxCount)
	return f, nil
}

// defaultCount is the size of a list's page.
const defaultCount = 100

// readBulkFilter reads the filter of a bulk operation, from the query and from a JSON body. Without
// a filter the operation changes everything, so an unknown, null or empty field is an error, and
// the body [] matches nothing.
func readBulkFilter(c *web.Call) (*filter, error) {
	f := &filter{values: map[string]valueSet{}}
	for name, value := range c.HTTP.QueryArgs().All() {
		if string(name) == jsondec.CacheParameter {
			continue
		}
		if err := f.set(string(name), string(value)); err != nil {
			return nil, err
		}
	}
	if jsondec.IsEmptyArray(c.HTTP.PostBody()) {
		f.values["messageIds"], f.ids = valueSet{}, []engine.DeliveryID{}
		return f, nil
	}
	in := c.OptionalBody()
	for name, field := range in.All() {
		switch {
		case jsondec.IsMark(name):
		case !isFilterField(name):
			in.Check(unknownFilter(name))
		case field.Raw[0] == '[' && f.valuesOf(name) != nil: // after which an empty list matches nothing
			field.Each("a list", func(item fields.Field) { in.Check(f.setFromJSON(name, item)) })
		default:
			in.Check(f.setFromJSON(name, field))
		}
	}
	return f, in.Err()
}

// setFromJSON is set for a string or a number in a body.
func (f *filter) setFromJSON(name string, value fields.Field) error {
	switch jsontext.Value(value.Raw).Kind() {
	case '"':
		return f.set(name, value.Text())
	case '0':
		return f.set(name, string(value.Raw))
	}
	return problem.Invalid(name, jsondec.KindName(value.Raw), "a string or a number; leave it out to match any value")
}

// valuesOf returns the values of a field, which then counts as given. It returns nil unless the
// field may be repeated.
func (f *filter) valuesOf(name string) valueSet {
	name = cmp.Or(otherSpellings[name], name)
	if matchers[name] != nil && f.values[name] == nil {
		f.values[name] = valueSet{}
		if f.ids == nil && (name == "messageIds" || name == "dlqIds") {
			f.ids = []engine.DeliveryID{}
		}
	}
	return f.values[name]
}

// singleFields are the fields that cannot be repeated.
var singleFields = []string{"fromDate", "toDate", "count", "cursor"}

func isFilterField(name string) bool {
	return matchers[name] != nil || otherSpellings[name] != "" || slices.Contains(singleFields, name)
}

func unknownFilter(name string) error {
	names := append(slices.Sorted(maps.Keys(matchers)), singleFields...)
	return problem.Refused("filter", "unknown field "+problem.Quote([]byte(name))+"; there are "+strings.Join(names, ", "))
}

// set adds one value of a field.
func (f *filter) set(name, value string) (err error) {
	switch {
	case !isFilterField(name):
		return unknownFilter(name)
	case value == "" && name == "cursor": // as at the start of a loop
	case value == "":
		return problem.Refused(name, "it is empty; leave it out to match any value")
	case name == "fromDate" && f.since.IsZero():
		f.since, err = parseDate(name, value)
	case name == "toDate" && f.until.IsZero():
		f.until, err = parseDate(name, value)
		f.until = f.until.Add(time.Millisecond)
	case name == "count" && f.count == 0:
		if f.count, err = strconv.Atoi(value); err != nil || f.count < 1 {
			return problem.Invalid(name, problem.Quote([]byte(value)), "a whole number from 1")
		}
	case name == "cursor" && f.cursor == position{}:
		var ok bool
		if f.cursor, ok = parsePosition(value); !ok {
			return problem.Invalid(name, problem.Quote([]byte(value)), "the cursor of the previous response, unchanged")
		}
	case slices.Contains(singleFields, name):
		return problem.Refused(name, "it is there twice")
	case name == "dlqIds":
		for id := range strings.SplitSeq(value, ",") {
			if err := f.add(name, id); err != nil {
				return err
			}
		}
	default:
		return f.add(name, value)
	}
	return err
}

// maxValues bounds the values of one field.
const maxValues = 500

// add adds a value to a field that may be repeated. A malformed id matches nothing.
func (f *filter) add(name, value string) error {
	values := f.valuesOf(name)
	var id engine.DeliveryID
	switch name {
	case "messageId", "messageIds":
		if id, _ = engine.ParseDeliveryID(value); !id.IsZero() {
			value = messageID(id)
		}
	case "dlqIds":
		p, _ := parsePosition(value)
		id = p.id
	case "host":
		if host, err := targeturl.ParseHost(value); err == nil {
			value = host
		}
		value = strings.ToLower(value)
	case "responseStatus":
		if n, err := strconv.Atoi(value); err != nil || strconv.Itoa(n) != value {
			return problem.Invalid(name, problem.Quote([]byte(value)), "a status such as 503, or 0 for no response")
		}
	}
	if !id.IsZero() && !values[value] {
		f.ids = append(f.ids, id)
	}
	values[value] = true
	if len(values) > maxValues {
		return problem.Refused(name, "it has more than "+strconv.Itoa(maxValues)+" values; make several requests")
	}
	return nil
}

func parseDate(name, value string) (time.Time, error) {
	ms, err := strconv.ParseUint(value, 10, 47) // the time in an id has 48 bits
	if err != nil {
		return time.Time{}, problem.Invalid(name, problem.Quote([]byte(value)), "a Unix time in milliseconds")
	}
	return time.UnixMilli(int64(ms)), nil
}
