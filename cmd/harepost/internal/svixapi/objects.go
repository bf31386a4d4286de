package svixapi

import (
	"net/url"

	"github.com/harepost/harepost/client"
)

// AppPath returns the path of an application, given its id or uid.
func AppPath(app string) string { return "/app/" + url.PathEscape(app) }

// EndpointPath returns the path of an endpoint, given ids or uids.
func EndpointPath(app, endpoint string) string {
	return AppPath(app) + "/endpoint/" + url.PathEscape(endpoint)
}

// EventTypePath returns the path of an event type.
func EventTypePath(name string) string { return "/event-type/" + url.PathEscape(name) }

// An App is an application with all fields that a copy keeps.
type App struct {
	client.App
	RateLimit       int    `json:"rateLimit,omitempty"`       // older name of ThrottleRate
	TokenGeneration uint64 `json:"tokenGeneration,omitempty"` // only in Harepost
	Provider        string `json:"provider,omitempty"`        // only of an inbox
}

// An Endpoint is an endpoint with all fields that a copy keeps or checks.
type Endpoint struct {
	client.Endpoint
	FilterTypes []string `json:"filterTypes,omitempty"` // older name of EventTypes
	RateLimit   int      `json:"rateLimit,omitempty"`   // older name of ThrottleRate
	Version     int      `json:"version,omitempty"`

	Approved *bool                  `json:"approved,omitempty"` // only in Harepost: the URL was approved
	Features []string               `json:"features,omitempty"` // only in Harepost: the settings in effect
	Health   *client.EndpointHealth `json:"health,omitempty"`   // only in Harepost, with with_health
}

// Headers are the additional headers of an endpoint.
type Headers struct {
	Headers   map[string]string `json:"headers"`
	Sensitive []string          `json:"sensitive"` // names of headers whose values the API hides
}

// An EventType is an event type with all fields that a copy keeps.
type EventType struct {
	client.EventType

	// Svix's open source server lacks FeatureFlags. A null here removes the flags of the type that a copy replaces.
	FeatureFlag *string `json:"featureFlag"`
}
