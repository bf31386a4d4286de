package messages

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// attemptIDs returns the ids of the path's message and attempt.
func attemptIDs(c *rest.Call) (message, attempt fanout.ID, err error) {
	attempt, ok := fanout.AttemptPrefix.Parse(c.PathValue("attempt"))
	if !ok {
		return message, attempt, rest.ErrNotFound
	}
	m, err := findMessage(c, false)
	return m.ID, attempt, err
}

func getAttempt(c *rest.Call) error {
	message, id, err := attemptIDs(c)
	if err != nil {
		return err
	}
	a, err := c.Engine.History().Attempt(c.Context, c.Account, c.App.ID, message, id)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showAttempt(&a, contentFor(c)))
}

func expungeResponse(c *rest.Call) error {
	message, id, err := attemptIDs(c)
	if err != nil {
		return err
	}
	return c.NoContent(c.Engine.History().ExpungeResponse(c.Context, c.Account, c.App.ID, message, id))
}

func listAttemptsOfEndpoint(c *rest.Call) error {
	filter, shown := readAttemptFilter(c)
	cursor := c.Cursor(fanout.AttemptPrefix, true)
	if err := c.Err(); err != nil {
		return err
	}
	e, err := endpoints.Find(c)
	if err != nil {
		return err
	}
	page, err := c.Engine.History().AttemptsOfEndpoint(c.Context, c.Account, c.App.ID, e.ID, filter, cursor)
	if err != nil {
		return err
	}
	return writeAttempts(c, page, shown)
}

func listAttemptsOfMessage(c *rest.Call) error {
	filter, shown := readAttemptFilter(c)
	cursor := c.Cursor(fanout.AttemptPrefix, true)
	m, err := findMessage(c, false)
	if err != nil {
		return err
	}
	if ref := cmp.Or(c.PathValue("endpoint"), c.Query("endpoint_id")); ref != "" {
		e, err := findDestination(c, ref)
		if err != nil {
			return err
		}
		filter.Endpoint = e.ID
	}
	page, err := c.Engine.History().AttemptsOfMessage(c.Context, c.Account, c.App.ID, m.ID, filter, cursor)
	if err != nil {
		return err
	}
	return writeAttempts(c, page, shown)
}

// findDestination returns an endpoint by id or uid. An id also finds a deleted endpoint.
func findDestination(c *rest.Call, ref string) (fanout.Endpoint, error) {
	if id, ok := fanout.EndpointPrefix.Parse(ref); ok {
		return c.Engine.Catalog().EndpointOrDeleted(c.Context, c.Account, c.App.ID, id)
	}
	return c.Engine.Catalog().Endpoint(c.Context, c.Account, c.App.ID, ref)
}

func writeAttempts(c *rest.Call, page fanout.Page[fanout.Attempt], shown content) error {
	return rest.WritePage(c, page,
		func(a *fanout.Attempt) string { return fanout.AttemptPrefix.Format(a.ID) },
		func(a *fanout.Attempt) attemptJSON { return showAttempt(a, shown) })
}
