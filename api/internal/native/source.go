package native

import (
	"context"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/source"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/audit"
)

type sourceJSON struct {
	Name    string `json:"name"`
	Kind    string `json:"kind,omitzero"`
	Address string `json:"address,omitzero"`
	ownerJSON
	State        string    `json:"state"`
	Reason       string    `json:"reason,omitzero"`
	Since        time.Time `json:"since"`
	Lag          float64   `json:"lag_seconds"`
	Pending      int64     `json:"pending"`
	PendingKnown bool      `json:"pending_known"`
	Refused      int64     `json:"refused"`
	Accepted     uint64    `json:"accepted"`
}

// listSources handles GET /v1/sources.
func (h *Handlers) listSources(c *web.Call) error {
	var list []sourceJSON
	for _, s := range h.Sources.All {
		st := s.Status()
		v := sourceJSON{
			Name: st.Name, Kind: st.Kind, Address: st.Address, State: st.State, Reason: st.Reason, Since: st.Since,
			Lag: st.Lag().Round(time.Millisecond).Seconds(), Pending: st.Pending, PendingKnown: st.PendingKnown(),
			Refused: st.Refused, Accepted: st.Accepted,
		}
		if st.Account != 0 {
			v.ownerJSON = showOwner(c, st.Account)
		}
		list = append(list, v)
	}
	return writeList(c, list, nil, h.warnOfParameters(c))
}

func (h *Handlers) sourceOf(c *web.Call) (*source.Source, error) {
	if s := h.Sources.Find(c.PathValue("name")); s != nil {
		return s, nil
	}
	return nil, problem.ErrNotFound
}

type refusalJSON struct {
	ID        string    `json:"id"`
	Key       string    `json:"key"`
	App       string    `json:"app,omitzero"`
	Bytes     int       `json:"bytes"`
	CreatedAt time.Time `json:"created_at"`
	Error     string    `json:"error"`
}

// listRefused handles GET /v1/sources/{name}/refused. It never shows a request, which may have credentials.
func (h *Handlers) listRefused(c *web.Call) error {
	s, err := h.sourceOf(c)
	if err != nil {
		return err
	}
	parseCursor := func(text string) (uint64, bool) {
		n, err := strconv.ParseUint(text, 10, 63)
		return n, err == nil
	}
	q, err := readList(h, c, parseCursor, func(_, _ string) (known bool, _ error) { return false, nil })
	if err != nil {
		return err
	}
	list, err := s.Refusals(h.Context, q.From, q.Limit+1)
	if err != nil {
		return err
	}
	var next nextJSON
	if len(list) > q.Limit {
		list, next.NextCursor = list[:q.Limit], new(strconv.FormatUint(list[q.Limit-1].Position, 10))
	}
	return writeList(c, jsonenc.Each(list, func(r *source.Refusal) refusalJSON {
		v := refusalJSON{strconv.FormatUint(r.Position, 10), r.Key, r.App, r.Bytes, r.CreatedAt, r.Error}
		if c.Caller.NoPayloads {
			v.Error = source.Summary(v.Error)
		}
		return v
	}), next, &q.warnings)
}

type refusedCountJSON struct {
	Count int64 `json:"count"`
}

// changeRefused returns the handler of POST /v1/sources/{name}/refused/retry, or of DELETE on the list.
func (h *Handlers) changeRefused(action audit.Action, change func(*source.Source, context.Context) (int64, error)) web.Handler {
	return func(c *web.Call) error {
		s, err := h.sourceOf(c)
		if err != nil {
			return err
		}
		// A caller who sends a filter must not lose all requests.
		_, err = jsondec.ParseOptionalObject(c.HTTP.PostBody(), 0, func(_ *jsondec.Decoder, name []byte) error {
			return problem.Refused("field "+problem.Quote(name), "this route takes none, and covers all refused requests")
		})
		for name := range c.HTTP.QueryArgs().All() {
			if string(name) != "account_id" { // which the operator's other routes ignore too
				err = problem.Refused("parameter "+problem.Quote(name), "this route takes none, and covers all refused requests")
			}
		}
		if err != nil {
			return err
		}
		n, err := change(s, c.Context)
		if err == nil || n > 0 {
			e := audit.OfServer(action, c.PathValue("name"))
			e.Changes.Value("requests", "", n)
			c.Note(e)
		}
		if err != nil {
			return err
		}
		return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, refusedCountJSON{n})
	}
}
