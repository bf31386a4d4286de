package messages

import (
	"cmp"
	"errors"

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
		return message, attempt, rest.NotFound("attempt")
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
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showAttempt(c, &a, contentFor(c)))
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
	withMessage := c.QueryBool("with_msg", false)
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
	return writeAttempts(c, page, shown, withMessage)
}

func listAttemptsOfMessage(c *rest.Call) error {
	filter, shown := readAttemptFilter(c)
	withMessage := c.QueryBool("with_msg", false)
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
	return writeAttempts(c, page, shown, withMessage)
}

// findDestination returns an endpoint by id or uid. An id also finds a deleted endpoint.
func findDestination(c *rest.Call, ref string) (fanout.Endpoint, error) {
	if id, ok := fanout.EndpointPrefix.Parse(ref); ok {
		return c.Engine.Catalog().EndpointOrDeleted(c.Context, c.Account, c.App.ID, id)
	}
	return c.Engine.Catalog().Endpoint(c.Context, c.Account, c.App.ID, ref)
}

// writeAttempts responds with a page. As in Svix, an attempt's message never has its payload.
func writeAttempts(c *rest.Call, page fanout.Page[fanout.Attempt], shown content, withMessage bool) error {
	var lookupErr error // it replaces the response
	key := func(a *fanout.Attempt) string { return fanout.AttemptPrefix.Format(a.ID) }
	err := rest.WritePage(c, page, key, func(a *fanout.Attempt) attemptJSON {
		v := showAttempt(c, a, shown)
		if !withMessage {
			return v
		}
		m, err := c.Engine.History().Message(c.Context, c.Account, c.App.ID, v.MessageID, false)
		if err == nil {
			v.Message = new(showMessage(&m, withoutContent))
		} else if !errors.Is(err, fanout.ErrNotFound) { // retention may just have dropped it
			lookupErr = err
		}
		return v
	})
	return cmp.Or(lookupErr, err)
}
