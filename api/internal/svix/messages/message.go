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

// findMessage returns the message of the path, if the parameters that were read are valid.
func findMessage(c *rest.Call, withPayload bool) (fanout.Message, error) {
	if err := c.Err(); err != nil {
		return fanout.Message{}, err
	}
	return c.Engine.History().Message(c.Context, c.Account, c.App.ID, c.PathValue("msg"), withPayload)
}

func getMessage(c *rest.Call) error {
	shown, withStatus := readContent(c), c.QueryBool("with_status", false)
	m, err := findMessage(c, shown == withContent)
	if err != nil {
		return err
	}
	v := showMessage(&m, shown)
	if withStatus {
		summary, err := c.Engine.History().Summary(c.Context, c.Account, c.App.ID, m.ID)
		if err != nil {
			return err
		}
		v.Delivery = new(showSummary(&summary))
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}

func expungePayload(c *rest.Call) error {
	m, err := findMessage(c, false)
	if err != nil {
		return err
	}
	return c.NoContent(c.Engine.History().ExpungePayload(c.Context, c.Account, c.App.ID, m.ID))
}

// maxExpunged is Svix's limit for the ids of one request.
const maxExpunged = 250

func expungePayloads(c *rest.Call) error {
	refs := rest.ReadNames(c.Body().Field("ids"), 0, maxExpunged)
	if err := c.Err(); err != nil {
		return err
	}
	// All are read first, because an id and an eventId may name the same message.
	results, found := map[string]string{}, map[fanout.ID]bool{}
	for _, ref := range refs {
		results[ref] = "not-found" // in Svix, also if only the payload is gone
		m, err := c.Engine.History().Message(c.Context, c.Account, c.App.ID, ref, false)
		if errors.Is(err, fanout.ErrNotFound) {
			continue
		} else if err != nil {
			return err
		}
		found[m.ID] = true // a message whose payload has expired still has responses
		if !m.Expired {
			results[ref] = "expunged"
		}
	}
	for id := range found {
		if err := c.Engine.History().ExpungePayload(c.Context, c.Account, c.App.ID, id); err != nil {
			return err
		}
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		Results map[string]string `json:"results"`
	}{results})
}

func listMessages(c *rest.Call) error {
	filter, shown := readFilter(c)
	cursor := c.Cursor(fanout.MessagePrefix, true)
	search, err := readSearch(c)
	if err != nil {
		return err
	}
	if search != (fanout.Search{}) {
		return searchMessages(c, filter, search, cursor, shown)
	}
	page, err := c.Engine.History().Messages(c.Context, c.Account, c.App.ID, filter, cursor)
	if err != nil {
		return err
	}
	return rest.WritePage(c, page,
		func(m *fanout.Message) string { return fanout.MessagePrefix.Format(m.ID) },
		func(m *fanout.Message) messageJSON { return showMessage(m, shown) })
}

type endpointMessageJSON struct {
	messageJSON
	progressJSON
}

func listMessagesOfEndpoint(c *rest.Call) error {
	filter, shown := readFilter(c)
	cursor := c.Cursor(fanout.MessagePrefix, true)
	filter.Status = readStatus(c)
	if err := c.Err(); err != nil {
		return err
	}
	e, err := endpoints.Find(c)
	if err != nil {
		return err
	}
	page, err := c.Engine.History().MessagesOfEndpoint(c.Context, c.Account, c.App.ID, e.ID, filter, cursor)
	if err != nil {
		return err
	}
	key := func(p *fanout.Progress) string { return fanout.MessagePrefix.Format(p.Message.ID) }
	return rest.WritePage(c, page, key, func(p *fanout.Progress) any {
		return endpointMessageJSON{showMessage(&p.Message, shown), showProgress(p.Status, p)}
	})
}

type messageEndpointJSON struct {
	endpoints.JSON
	progressJSON
	Deleted bool `json:"deleted,omitzero" schema:"examples: [true]"` // Present and true if the endpoint is deleted
}

// listDestinations lists the endpoints at which a message has a delivery, including deleted ones.
func listDestinations(c *rest.Call) error {
	cursor, list := c.Cursor(fanout.EndpointPrefix, false), c.Engine.History().Destinations
	if c.QueryBool("with_skipped", false) {
		list = c.Engine.History().DestinationsAndSkipped
	}
	m, err := findMessage(c, false)
	if err != nil {
		return err
	}
	page, err := list(c.Context, c.Account, c.App.ID, m.ID, cursor)
	if err != nil {
		return err
	}
	key := func(p *fanout.Progress) string { return fanout.EndpointPrefix.Format(p.Endpoint) }
	// Endpoints can be large, so only one is in memory at a time. An error replaces the response.
	var lookupErr error
	err = rest.WritePage(c, page, key, func(p *fanout.Progress) any {
		e, err := c.Engine.Catalog().EndpointOrDeleted(c.Context, c.Account, c.App.ID, p.Endpoint)
		if err != nil {
			lookupErr = err
			return nil
		}
		status := p.Status
		if status == fanout.Sending {
			status = fanout.Fail // on this route, Svix tells the two apart by nextAttempt
		}
		return messageEndpointJSON{endpoints.Show(c, &e), showProgress(status, p), e.Deleted}
	})
	return cmp.Or(lookupErr, err)
}
