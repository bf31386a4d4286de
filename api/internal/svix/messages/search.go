package messages

import (
	"fmt"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

var errNoPayloads = &rest.Error{
	Status: fasthttp.StatusForbidden,
	Detail: "payloads are hidden from this key or token, so it cannot search them: leave out the parameter payload",
}

// readSearch reads the parameters of the list of messages that need a scan.
func readSearch(c *rest.Call) (fanout.Search, error) {
	s := fanout.Search{Outcome: fanout.Outcome(c.Query("status")), Text: c.Query("payload"), WithSummary: c.QueryBool("with_status", false)}
	if s.Text != "" && c.Caller.NoPayloads {
		return s, errNoPayloads
	}
	if s.Outcome != "" && !slices.Contains(fanout.Outcomes[:], s.Outcome) {
		c.MalformedQuery("status", "must be failed, pending, delivered, canceled, skipped or unmatched")
	}
	if len(s.Text) > fanout.MaxSearchBytes {
		c.InvalidQuery("payload", fmt.Sprintf("must have at most %d bytes, not %d", fanout.MaxSearchBytes, len(s.Text)))
	}
	return s, c.Err()
}

func searchMessages(c *rest.Call, filter fanout.Filter, search fanout.Search, cursor fanout.Cursor[fanout.ID], shown content) error {
	page, scanned, err := c.Engine.History().Search(c.Context, c.Account, c.App.ID, filter, search, cursor)
	if err != nil {
		return err
	}
	return rest.WriteScan(c, search, page, scanned, func(m *fanout.Found) messageJSON {
		v := showMessage(&m.Message, shown)
		v.Delivery = jsonenc.If(search.WithSummary, showSummary(&m.Summary))
		return v
	})
}
