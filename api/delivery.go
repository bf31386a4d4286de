package api

import (
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

const (
	defaultPage = 25
	maxPage     = 100
)

// getDelivery handles GET /v1/deliveries/{id}.
func (s *Server) getDelivery(c *call) error {
	id, err := engine.ParseDeliveryID(c.param)
	if err != nil {
		return errNotFound
	}
	var o engine.ReadOptions
	switch include := string(c.http.QueryArgs().Peek("include")); include {
	case "":
	case "payload":
		o.Payload = true
	default:
		return invalid("include", quoted([]byte(include)), "payload")
	}
	d, err := s.engine.Delivery(s.ctx, c.account, id, o)
	if err != nil {
		return err
	}
	b := appendDelivery(make([]byte, 0, 1024), &d, o.Payload)
	writeJSON(c.http, fasthttp.StatusOK, append(b, '\n'))
	return nil
}

// listDeliveries handles GET /v1/deliveries, newest first.
func (s *Server) listDeliveries(c *call) error {
	q, err := parseListQuery(c.http.QueryArgs(), s.o.Warnings)
	if err != nil {
		return err
	}
	return s.writePage(c, q)
}

// writePage responds with a page of the account's deliveries.
func (s *Server) writePage(c *call, q *listQuery) error {
	page, err := s.engine.Deliveries(s.ctx, c.account, q.filter, q.after, q.limit)
	if err != nil {
		return err
	}
	b := append(make([]byte, 0, 64+320*len(page.Deliveries)), `{"data":[`...)
	for i := range page.Deliveries {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendListItem(b, &page.Deliveries[i])
	}
	b = append(b, `],"next_cursor":`...)
	if page.Next.IsZero() {
		b = append(b, "null"...)
	} else {
		b = append(b, '"')
		b = appendCursor(b, page.Next)
		b = append(b, '"')
	}
	b = q.appendWarnings(b)
	writeJSON(c.http, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// A listQuery holds the query parameters of a delivery list.
type listQuery struct {
	filter engine.Filter
	after  engine.DeliveryID // zero: from the newest
	limit  int
	warnings
}

func parseListQuery(args *fasthttp.Args, maxWarnings int) (*listQuery, error) {
	q := &listQuery{limit: defaultPage}
	q.limit = maxWarnings
	for k, v := range args.All() {
		if len(v) == 0 && mayBeEmpty(string(k)) {
			continue
		}
		if err := q.parameter(string(k), string(v)); err != nil {
			return nil, err
		}
	}
	return q, nil
}

// mayBeEmpty reports whether an empty parameter counts as omitted, like the first cursor of a
// paging loop. An empty status is an error, because it usually comes from an unset variable.
func mayBeEmpty(name string) bool {
	switch name {
	case "limit", "cursor", "target", "host", "prefix", "account_id", "label", "idempotency_key", "ordering_key", "since", "until":
		return true
	}
	return false
}

func (q *listQuery) parameter(name, value string) (err error) {
	f := &q.filter
	switch name {
	case "status":
		var ok bool
		if f.Status, ok = engine.ParseStatus(value); !ok {
			return invalid("status", quoted([]byte(value)),
				"one of queued, retrying, delivered, rejected, dead_letter, canceled")
		}
	case "limit":
		q.limit, err = parseLimit(value)
	case "cursor":
		var ok bool
		if q.after, ok = parseCursor(value); !ok {
			return invalid("cursor", quoted([]byte(value)), "the next_cursor of the previous page, unchanged")
		}
	case "target":
		f.TargetPrefix = value
	case "host":
		if f.Host, err = filterHost(value); err != nil {
			return refusedValue("host", value, err.Error())
		}
	case "label":
		f.Label = value
	case "idempotency_key":
		f.IdempotencyKey = value
	case "ordering_key":
		f.OrderingKey = value
	case "since":
		f.Since, err = parseQueryTime(name, value)
	case "until":
		f.Until, err = parseQueryTime(name, value)
	default:
		q.unknownParameter(name)
	}
	return err
}

// parseLimit clamps a whole number to the allowed page sizes, even if it overflows int64.
func parseLimit(s string) (int, error) {
	digits := s
	if s[0] == '-' || s[0] == '+' {
		digits = s[1:]
	}
	for _, c := range []byte(digits) {
		if c < '0' || c > '9' {
			digits = ""
		}
	}
	if digits == "" {
		return 0, invalid("limit", quoted([]byte(s)), "a whole number, from 1 to 100")
	}
	n, _ := strconv.ParseInt(s, 10, 64) // saturates
	return int(min(max(n, 1), maxPage)), nil
}

// filterHost returns the canonical form of a host. The brackets of an IPv6 address are optional.
func filterHost(value string) (string, error) {
	if strings.Contains(value, ":") && !strings.HasPrefix(value, "[") {
		value = "[" + value + "]"
	}
	name, _, err := targetHost(value, &targetRules{trusted: true})
	return name, err
}

func parseQueryTime(name, value string) (time.Time, error) {
	t, ok := parseTime(value)
	if !ok {
		return time.Time{}, invalid(name, quoted([]byte(value)),
			"an RFC 3339 date such as 2026-06-10T14:22:10Z (a + in it is written %2B)")
	}
	return t, nil
}

// parseTime parses an RFC 3339 date. It rejects a date whose year in UTC is outside 0 to 9999,
// because it could not be formatted again.
func parseTime(text string) (time.Time, bool) {
	t, err := time.Parse(time.RFC3339, text)
	year := t.UTC().Year()
	return t, err == nil && 0 <= year && year <= 9999
}
