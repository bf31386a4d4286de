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
	"github.com/harepost/harepost/engine/audit"
)

type sourceJSON struct {
	// Its name
	Name string `json:"name" schema:"maxLength: 128"`
	// Absent if its URL is unreadable
	Kind string `json:"kind,omitzero" schema:"enum: [postgres, nats]"`
	// Its URL without credentials and parameters
	Address string `json:"address,omitzero"`
	ownerJSON
	// `waiting`: reachable, but held up by a rate limit, a suspended account, overload, a full disk, a
	// locked row or unacknowledged messages. `failing`: unreadable, or its account is deleted.
	// `standby`: this node is connecting, is not the leader, or was restored with `--copy`
	State string `json:"state" schema:"enum: [reading, waiting, failing, standby]"`
	// Why it waits or fails
	Reason string `json:"reason,omitzero"`
	// When it entered the state
	Since time.Time `json:"since"`
	// The age of the oldest waiting request
	Lag float64 `json:"lag_seconds" schema:"minimum: 0"`
	// Waiting requests; a table is counted up to 100,000
	Pending int64 `json:"pending" schema:"minimum: 0"`
	// False while it fails or stands by: any number of requests may then wait, whatever `pending` is
	PendingKnown bool `json:"pending_known"`
	// Refused requests, counted likewise
	Refused int64 `json:"refused" schema:"minimum: 0"`
	// Requests accepted since this node's process began
	Accepted uint64 `json:"accepted" schema:"minimum: 0"`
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
	return writeList(c, list)
}

func (h *Handlers) sourceOf(c *web.Call) (*source.Source, error) {
	if s := h.Sources.Find(c.PathValue("name")); s != nil {
		return s, nil
	}
	return nil, problem.ErrNotFound
}

type refusalJSON struct {
	ID        string    `json:"id" schema:"maxLength: 20"`            // The row's id, or the message's sequence number
	Key       string    `json:"key"`                                  // Its key
	App       string    `json:"app,omitzero" schema:"maxLength: 256"` // The application of a message
	Bytes     int       `json:"bytes" schema:"minimum: 0"`            // Its size
	CreatedAt time.Time `json:"created_at"`                           // When it was inserted or published
	Error     string    `json:"error" schema:"maxLength: 1100"`       // The API's error; only its beginning for a token without payload access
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
	q, err := readList(h, c, parseCursor, nil)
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
	}), next)
}

type refusedCountJSON struct {
	Count int64 `json:"count" schema:"minimum: 0"` // The number of requests
}

// changeRefused returns the handler of POST /v1/sources/{name}/refused/retry, or of DELETE on the list.
func (h *Handlers) changeRefused(action audit.Action, change func(*source.Source, context.Context) (int64, error)) web.Handler {
	return func(c *web.Call) error {
		s, err := h.sourceOf(c)
		if err != nil {
			return err
		}
		if err := c.RefuseFields("this route takes none, and covers all refused requests"); err != nil {
			return err
		}
		if jsondec.IsEmptyArray(c.HTTP.PostBody()) {
			return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, refusedCountJSON{0})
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
