package inboxes

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/receive"
	"github.com/harepost/harepost/api/internal/svix/messages"
	"github.com/harepost/harepost/api/internal/svix/rest"
)

type requestsJSON struct {
	Data       []requestJSON `json:"data" schema:"items: {description: A request}, maxItems: 400"` // The newest first
	Refused    int64         `json:"refused" schema:"$ref: Count"`                                 // All refusals since the nodes began to keep these
	Duplicates int64         `json:"duplicates" schema:"$ref: Count"`                              // All duplicates in that time
}

type requestJSON struct {
	At      rest.Time `json:"timestamp"`                                                         // When it got its response
	Outcome string    `json:"outcome" schema:"enum: [refused, duplicate, handshake]"`            // Why it made no message
	Status  int       `json:"status" schema:"minimum: 100, maximum: 599"`                        // The status of the response
	Address string    `json:"address,omitzero" schema:"maxLength: 64, examples: [203.0.113.7]"`  // The address of its connection
	Node    string    `json:"node,omitzero" schema:"maxLength: 256, examples: [n1]"`             // The node that has it, in a cluster
	Code    string    `json:"code,omitzero" schema:"maxLength: 64, examples: [wrong_signature]"` // The kind of a refusal
	Reason  string    `json:"reason,omitzero" schema:"maxLength: 4096"`                          // The cause of a refusal and what to do, or how a duplicate differs
	IsLoss  bool      `json:"lost,omitzero"`                                                     // The server has refused it, and the provider may not send it again.
	Message string    `json:"msgId,omitzero" schema:"$ref: MessageID"`                           // The message that a duplicate repeats
	Key     string    `json:"eventId,omitzero" schema:"$ref: Name"`                              // The provider's id for it; that of a refused request is not verified

	Sample *sampleJSON `json:"request,omitzero"` // The beginning of a refused request; absent if the key has no payload access
}

type sampleJSON struct {
	Method    string                `json:"method" schema:"maxLength: 256, examples: [POST]"` // Its method
	Query     string                `json:"query" schema:"maxLength: 256"`                    // Its query
	Headers   []messages.HeaderJSON `json:"headers" schema:"items: {description: A header}"`  // Its headers, with credentials masked
	Body      string                `json:"body" schema:"maxLength: 2048"`                    // The first 2 KiB of its body, as text
	BodyBytes int                   `json:"bodyBytes" schema:"minimum: 0, examples: [2048]"`  // The size of the whole body
}

func showRequest(c *rest.Call, e *receive.Entry) requestJSON {
	v := requestJSON{rest.Time(e.At), e.Outcome, e.Status, e.Address, e.Node, e.Code, e.Reason, e.IsLoss, e.Message, e.Key, nil}
	if s := e.Sample; s != nil && !c.Caller.NoPayloads {
		v.Sample = &sampleJSON{s.Method, s.Query, messages.ShowHeaders(s.Headers), string(s.Body), s.BodyBytes}
	}
	return v
}

func (h Handlers) listRequests(c *rest.Call) error {
	log := h.Read(c.Account, c.App.ID)
	data := jsonenc.Each(log.Entries, func(e *receive.Entry) requestJSON { return showRequest(c, e) })
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, requestsJSON{data, log.Refused, log.Duplicates})
}

func (h Handlers) clearRequests(c *rest.Call) error {
	h.Clear(c.Account, c.App.ID)
	return c.NoContent(nil)
}
