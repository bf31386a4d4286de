package svixapi

import (
	"encoding/json"
	"net/url"
	"time"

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

// An App is an application.
type App struct {
	ID              string            `json:"id"`
	UID             string            `json:"uid,omitempty"`
	Name            string            `json:"name"`
	ThrottleRate    int               `json:"throttleRate,omitempty"`
	RateLimit       int               `json:"rateLimit,omitempty"` // older name of ThrottleRate
	Metadata        map[string]string `json:"metadata,omitempty"`
	MovedTo         string            `json:"movedTo,omitempty"`         // only in Harepost
	TokenGeneration uint64            `json:"tokenGeneration,omitempty"` // likewise
	CreatedAt       time.Time         `json:"createdAt,omitzero"`
}

// An Endpoint receives the messages of an application.
type Endpoint struct {
	ID             string                 `json:"id"`
	UID            string                 `json:"uid,omitempty"`
	URL            string                 `json:"url"`
	Description    string                 `json:"description"`
	Disabled       bool                   `json:"disabled"`
	DisabledReason string                 `json:"disabledReason,omitempty"` // only in Harepost
	Restricted     bool                   `json:"restricted,omitempty"`     // only in Harepost
	Features       []string               `json:"features,omitempty"`       // only in Harepost: the settings in effect
	EventTypes     []string               `json:"eventTypes,omitempty"`
	FilterTypes    []string               `json:"filterTypes,omitempty"` // older name of EventTypes
	Channels       []string               `json:"channels,omitempty"`
	ThrottleRate   int                    `json:"throttleRate,omitempty"`
	RateLimit      int                    `json:"rateLimit,omitempty"` // older name of ThrottleRate
	Version        int                    `json:"version,omitempty"`
	Metadata       map[string]string      `json:"metadata,omitempty"`
	CreatedAt      time.Time              `json:"createdAt,omitzero"`
	Health         *client.EndpointHealth `json:"health,omitempty"` // only in Harepost, with with_health
}

// A Secret verifies an endpoint's deliveries. For Ed25519 it is the public key (whpk_).
type Secret struct {
	Key             string     `json:"key"`
	OldKeyExpiresAt *time.Time `json:"oldKeyExpiresAt"` // nil if no replaced key signs
}

// Headers are the additional headers of an endpoint.
type Headers struct {
	Headers   map[string]string `json:"headers"`
	Sensitive []string          `json:"sensitive"` // names of headers whose values the API hides
}

// An EventType describes one kind of message.
type EventType struct {
	Name         string                     `json:"name"`
	Description  string                     `json:"description"`
	Archived     bool                       `json:"archived"`
	Deprecated   bool                       `json:"deprecated"`
	Schemas      map[string]json.RawMessage `json:"schemas,omitzero"` // by version
	FeatureFlag  string                     `json:"featureFlag,omitempty"`
	FeatureFlags []string                   `json:"featureFlags,omitempty"` // Svix's open source server lacks these two
	GroupName    string                     `json:"groupName,omitempty"`
}

// A TypeImport is the result of an import of event types.
type TypeImport struct {
	Data struct {
		Created   []string `json:"created"`
		Updated   []string `json:"updated"`
		Archived  []string `json:"archived"`
		Unchanged int      `json:"unchanged"`
	} `json:"data"`
}

// A Count is the result of a dry run of a task.
type Count struct {
	Count    int64  `json:"count"`
	Expired  int64  `json:"expired"` // selected, but without a payload
	Exact    bool   `json:"exact"`
	Iterator string `json:"iterator,omitempty"` // continues a count that is not exact
}

// An Attempt is one request for a message to an endpoint.
type Attempt struct {
	MessageID  string    `json:"msgId"`
	EndpointID string    `json:"endpointId"`
	Status     string    `json:"statusText"`
	HTTPStatus int       `json:"responseStatusCode"` // 0: no response
	DurationMS int64     `json:"responseDurationMs"`
	Response   string    `json:"response"` // the body, or the error
	Resent     bool      `json:"requestResent"`
	Timestamp  time.Time `json:"timestamp"`
	ID         string    `json:"id"`
	URL        string    `json:"url"`
	Trigger    int       `json:"triggerType"` // 1: manual
	Test       bool      `json:"test"`

	// An attempt that release 0.2.0 has stored lacks the rest.
	Number      int       `json:"attempt"`
	Error       string    `json:"error"`
	StartedAt   time.Time `json:"startedAt"`
	NextAttempt time.Time `json:"nextAttempt"`
	RemoteIP    string    `json:"remoteIp"`
	Timing      struct {
		DNSMS, ConnectMS, TLSMS, FirstByteMS float64
		Reused, Resumed                      bool
	} `json:"timing"`
	Encoding  string            `json:"responseEncoding"` // base64, or empty
	Truncated bool              `json:"responseTruncated"`
	Headers   map[string]string `json:"responseHeaders"`
	Location  string            `json:"location"`
	Warnings  []string          `json:"warnings"`

	Request *SentRequest `json:"request"` // nil unless a transformation has changed it
}
