package endpoints

import (
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// JSON has the fields of an endpoint except its metadata. Renamed fields appear under both names,
// for the 1.x and 2.x libraries.
type JSON struct {
	ID           string    `json:"id" schema:"$ref: EndpointID"`
	UID          *string   `json:"uid"`
	URL          string    `json:"url"`
	Description  string    `json:"description"`
	EventTypes   *[]string `json:"eventTypes"`
	FilterTypes  *[]string `json:"filterTypes"`
	Channels     *[]string `json:"channels"`
	ThrottleRate *int      `json:"throttleRate"`
	RateLimit    *int      `json:"rateLimit"`
	Version      int       `json:"version"`
	Disabled     bool      `json:"disabled"`
	// Present if the server has disabled it: its attempts kept failing, or its receiver responded with the header
	// webhook-delivery: disable
	DisabledReason string `json:"disabledReason,omitzero" schema:"enum: [failing, receiver], examples: [receiver]"`
	// Present and true if it is read instead of called. Its url is then https://polling.invalid/.
	Polling    bool `json:"polling,omitzero"`
	Restricted bool `json:"restricted" schema:"optional: true"`
	// Only from an import: why the server will not call the endpoint, with the remedy
	Unreachable string `json:"unreachable,omitzero" schema:"maxLength: 2048, examples: ['no message will arrive, because the URL is blocked']"`
	// Present and true if its url was approved with trustUrl
	Approved bool `json:"approved,omitzero" schema:"examples: [true]"`
	// Present and true if it reaches only the addresses of a restricted endpoint, because its url was not approved
	NeedsApproval bool `json:"needsApproval,omitzero" schema:"examples: [true]"`
	// The settings that are in effect, by the names of their routes; absent if there are none
	Features []string `json:"features,omitempty" schema:"items: {enum: [filter, transformation, oauth, mtls, signature-secret, order]}, maxItems: 6, examples: [[filter, mtls]]"`
	// When it was created
	CreatedAt rest.Time `json:"createdAt"`
	// When it was last changed
	UpdatedAt rest.Time `json:"updatedAt"`
}

// Show returns e as the caller may see it.
func Show(c *rest.Call, e *fanout.Endpoint) JSON {
	types, rate := jsonenc.ListOrNull(e.EventTypes), jsonenc.OrNull(e.Rate)
	return JSON{
		ID: fanout.EndpointPrefix.Format(e.ID), UID: jsonenc.OrNull(e.UID), URL: shownURL(c, e), Description: e.Description,
		EventTypes: types, FilterTypes: types, Channels: jsonenc.ListOrNull(e.Channels), ThrottleRate: rate, RateLimit: rate,
		Version: e.Version, Disabled: e.Disabled, DisabledReason: e.DisabledReason, Polling: e.Polling, Restricted: e.ByCustomer, Features: featuresOf(&e.Handling),
		Approved: !e.ByCustomer && (e.Approved || e.Trusted), NeedsApproval: needsApproval(c, e),
		CreatedAt: rest.Time(e.CreatedAt), UpdatedAt: rest.Time(e.UpdatedAt),
	}
}

type endpointJSON struct {
	JSON
	Metadata map[string]string `json:"metadata" schema:"$ref: Metadata"`
	Health   *healthJSON       `json:"health,omitzero"` // Present with with_health
	signingJSON
}

func showEndpoint(c *rest.Call, e *fanout.Endpoint) endpointJSON {
	return endpointJSON{JSON: Show(c, e), Metadata: e.Metadata, signingJSON: showSigning(e, c.Now)}
}

// writePage responds with a page of endpoints. health may be nil.
func writePage(c *rest.Call, page fanout.Page[fanout.Endpoint], health map[fanout.ID]*healthJSON) error {
	return rest.WritePage(c, page,
		func(e *fanout.Endpoint) string { return fanout.EndpointPrefix.Format(e.ID) },
		func(e *fanout.Endpoint) endpointJSON {
			return endpointJSON{Show(c, e), e.Metadata, health[e.ID], showSigning(e, c.Now)}
		})
}
