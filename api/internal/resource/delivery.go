package resource

import (
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// Page sizes of lists.
const (
	defaultPage = 25
	MaxPage     = 100
)

// GetDelivery handles GET /v1/deliveries/{id}.
func (h *Handlers) GetDelivery(c *Call) error {
	id, err := engine.ParseDeliveryID(c.Param)
	if err != nil {
		return problem.ErrNotFound
	}
	var o engine.ReadOptions
	switch include := string(c.HTTP.QueryArgs().Peek("include")); include {
	case "":
	case "payload":
		o.Payload = true
	default:
		return problem.Invalid("include", problem.Quote([]byte(include)), "payload")
	}
	d, err := h.Engine.Delivery(h.Context, c.Account, id, o)
	if err != nil {
		return err
	}
	b := appendDelivery(make([]byte, 0, 1024), &d, o.Payload)
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '\n'))
	return nil
}

// ListDeliveries handles GET /v1/deliveries, newest first.
func (h *Handlers) ListDeliveries(c *Call) error {
	q, err := parseListQuery(c.HTTP.QueryArgs(), h.MaxWarnings)
	if err != nil {
		return err
	}
	return h.writePage(c, q)
}

// writePage responds with a page of the account's deliveries.
func (h *Handlers) writePage(c *Call, q *listQuery) error {
	page, err := h.Engine.Deliveries(h.Context, c.Account, q.filter, q.after, q.pageSize)
	if err != nil {
		return err
	}
	b := append(make([]byte, 0, 128+400*len(page.Deliveries)), `{"data":[`...)
	for i := range page.Deliveries {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendListItem(b, &page.Deliveries[i])
	}
	b = appendContinuation(append(b, ']'), page.Next)
	b = q.AppendWarnings(b)
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// appendContinuation appends the members that say where a page ends. next is zero on the last page.
func appendContinuation(b []byte, next engine.DeliveryID) []byte {
	if next.IsZero() {
		return append(b, `,"next_cursor":null,"searched_until":null`...)
	}
	b = appendCursor(append(b, `,"next_cursor":"`...), next)
	return jsonenc.AppendTime(append(b, `","searched_until":`...), next.Time())
}

// A listQuery holds the query parameters of a delivery list.
type listQuery struct {
	filter   engine.Filter
	after    engine.DeliveryID // zero: from the newest
	pageSize int
	jsondec.Warnings
}

func parseListQuery(args *fasthttp.Args, maxWarnings int) (*listQuery, error) {
	q := &listQuery{pageSize: defaultPage}
	q.Limit = maxWarnings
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
	case "limit", "cursor", "prefix", "account_id":
		return true
	}
	return name != "status" && isFilterField(name)
}

func (q *listQuery) parameter(name, value string) (err error) {
	f := &q.filter
	switch name {
	case "status":
		var ok bool
		if f.Status, ok = engine.ParseStatus(value); !ok {
			return problem.Invalid("status", problem.Quote([]byte(value)),
				"one of queued, retrying, delivered, rejected, dead_letter, canceled")
		}
	case "limit":
		q.pageSize, err = parseLimit(value)
	case "cursor":
		var ok bool
		if q.after, ok = parseCursor(value); !ok {
			return problem.Invalid("cursor", problem.Quote([]byte(value)), "the next_cursor of the previous page, unchanged")
		}
	default:
		var known bool
		if known, err = setFilterField(f, name, value); !known {
			q.UnknownParameter(name)
		}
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
		return 0, problem.Invalid("limit", problem.Quote([]byte(s)), "a whole number, from 1 to 100")
	}
	n, _ := strconv.ParseInt(s, 10, 64) // saturates
	return int(min(max(n, 1), MaxPage)), nil
}

func parseQueryTime(name, value string) (time.Time, error) {
	t, ok := jsondec.ParseTime(value)
	if !ok {
		return time.Time{}, problem.Invalid(name, problem.Quote([]byte(value)),
			"an RFC 3339 date such as 2026-06-10T14:22:10Z (a + in it is written %2B)")
	}
	return t, nil
}
