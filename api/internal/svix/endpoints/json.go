package endpoints

import (
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// JSON has the fields of an endpoint except its metadata. Renamed fields appear under both names,
// for the 1.x and 2.x libraries.
type JSON struct {
	ID             string    `json:"id"`
	UID            *string   `json:"uid"`
	URL            string    `json:"url"`
	Description    string    `json:"description"`
	EventTypes     *[]string `json:"eventTypes"`
	FilterTypes    *[]string `json:"filterTypes"`
	Channels       *[]string `json:"channels"`
	ThrottleRate   *int      `json:"throttleRate"`
	RateLimit      *int      `json:"rateLimit"`
	Version        int       `json:"version"`
	Disabled       bool      `json:"disabled"`
	DisabledReason string    `json:"disabledReason,omitzero"`
	Restricted     bool      `json:"restricted"`
	Features       []string  `json:"features,omitempty"`
	CreatedAt      rest.Time `json:"createdAt"`
	UpdatedAt      rest.Time `json:"updatedAt"`
}

// Show returns e as the caller may see it.
func Show(c *rest.Call, e *fanout.Endpoint) JSON {
	types, rate := jsonenc.ListOrNull(e.EventTypes), jsonenc.OrNull(e.Rate)
	return JSON{
		ID: fanout.EndpointPrefix.Format(e.ID), UID: jsonenc.OrNull(e.UID), URL: shownURL(c, e), Description: e.Description,
		EventTypes: types, FilterTypes: types, Channels: jsonenc.ListOrNull(e.Channels), ThrottleRate: rate, RateLimit: rate,
		Version: e.Version, Disabled: e.Disabled, DisabledReason: e.DisabledReason, Restricted: e.ByCustomer, Features: featuresOf(&e.Handling),
		CreatedAt: rest.Time(e.CreatedAt), UpdatedAt: rest.Time(e.UpdatedAt),
	}
}

type endpointJSON struct {
	JSON
	Metadata map[string]string `json:"metadata"`
	Health   *healthJSON       `json:"health,omitzero"`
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
