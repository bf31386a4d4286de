package record

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/audit"
)

func describeApp(a account.ID, old, app *fanout.App) *audit.Entry {
	entry := func(action audit.Action, app *fanout.App) *audit.Entry {
		id := fanout.AppPrefix.Format(app.ID)
		return &audit.Entry{Account: uint64(a), Action: action, Object: audit.Object{Type: "application", ID: id, Name: app.UID}, App: id}
	}
	switch {
	case old == nil:
		e := entry(audit.AppCreated, app)
		e.Changes.Value("moved_to", "", app.MovedTo)
		return e
	case app == nil:
		return entry(audit.AppDeleted, old)
	case app.TokenGeneration != old.TokenGeneration:
		return entry(audit.PortalTokensRevoked, app)
	}
	e := entry(audit.AppUpdated, app)
	e.Changes.Value("uid", old.UID, app.UID)
	e.Changes.Hidden("name", old.Name != app.Name)
	e.Changes.Value("rate_limit", old.Rate, app.Rate)
	e.Changes.Value("moved_to", old.MovedTo, app.MovedTo)
	e.Changes.Hidden("metadata", !maps.Equal(old.Metadata, app.Metadata))
	return e.IfChanged()
}

func describeEventType(a account.ID, old, t *fanout.EventType) *audit.Entry {
	switch {
	case old == nil:
		return audit.New(a, audit.EventTypeCreated, t.Name, "")
	case t == nil:
		return audit.New(a, audit.EventTypeDeleted, old.Name, "")
	}
	e := audit.New(a, audit.EventTypeUpdated, t.Name, "")
	e.Changes.Hidden("description", old.Description != t.Description)
	e.Changes.Hidden("schemas", !bytes.Equal(old.Schemas, t.Schemas))
	e.Changes.Value("feature_flag", old.FeatureFlags(), t.FeatureFlags())
	e.Changes.Value("group_name", old.GroupName, t.GroupName)
	e.Changes.Value("archived", old.Archived, t.Archived)
	e.Changes.Value("deprecated", old.Deprecated, t.Deprecated)
	return e.IfChanged()
}

func describeEndpoint(a account.ID, old, ep *fanout.Endpoint) *audit.Entry {
	entry := func(action audit.Action, ep *fanout.Endpoint, changes audit.Changes) *audit.Entry {
		e := audit.New(a, action, fanout.EndpointPrefix.Format(ep.ID), ep.UID)
		e.App, e.Changes = fanout.AppPrefix.Format(ep.App), changes
		return e
	}
	switch {
	case old == nil:
		return entry(audit.EndpointCreated, ep, endpointChanges(&fanout.Endpoint{UID: ep.UID, Version: ep.Version, Secrets: ep.Secrets}, ep))
	case ep == nil:
		return entry(audit.EndpointDeleted, old, audit.Changes{{Field: "url", From: originOf(old)}})
	}
	changes := endpointChanges(old, ep)
	if changes.Has("secret") {
		return entry(audit.EndpointSecretRotated, ep, changes)
	}
	return entry(audit.EndpointUpdated, ep, changes).IfChanged()
}

func endpointChanges(old, ep *fanout.Endpoint) (c audit.Changes) {
	if old.Target != ep.Target || old.UserInfo != ep.UserInfo {
		c.Add("url", originOf(old), originOf(ep)+urlRemark(old, ep))
	}
	if names := changedHeaders(old.Headers, ep.Headers); names != nil {
		c.Add("headers", "", strings.Join(names, ", "))
	}
	c.Hidden("secret", !slices.Equal(liveSecrets(old, ep.UpdatedAt), liveSecrets(ep, ep.UpdatedAt)))
	c.Value("disabled", old.Disabled, ep.Disabled)
	if ep.Disabled {
		c.Value("disabled_reason", old.DisabledReason, ep.DisabledReason)
	}
	c.Value("restricted", old.ByCustomer, ep.ByCustomer)
	c.Value("event_types", old.EventTypes, ep.EventTypes)
	c.Value("channels", old.Channels, ep.Channels)
	c.Value("rate_limit", old.Rate, ep.Rate)
	c.Value("uid", old.UID, ep.UID)
	c.Value("version", old.Version, ep.Version)
	c.Hidden("description", old.Description != ep.Description)
	c.Hidden("metadata", !maps.Equal(old.Metadata, ep.Metadata))
	describeHandling(&c, &old.Handling, &ep.Handling)
	return c
}

// originOf returns the scheme, host and port of an endpoint. Some receivers have a secret path.
func originOf(ep *fanout.Endpoint) string {
	if ep.Target.Host == "" {
		return ""
	}
	return lane.HostName(&ep.Target).Text
}

// urlRemark describes the change of a URL that keeps its origin. The query counts as path.
func urlRemark(old, ep *fanout.Endpoint) string {
	switch path, credentials := old.Target.URI != ep.Target.URI, old.UserInfo != ep.UserInfo; {
	case originOf(old) != originOf(ep):
		return ""
	case path && credentials:
		return " (new path and credentials)"
	case path:
		return " (new path)"
	case credentials:
		return " (new credentials)"
	}
	return ""
}

// changedHeaders returns the sorted names of the headers that were added, changed or removed.
func changedHeaders(old, current []delivery.Header) (names []string) {
	balance := make(map[delivery.Header]int)
	for _, h := range old {
		balance[h]--
	}
	for _, h := range current {
		balance[h]++
	}
	for h, n := range balance {
		if n != 0 {
			names = append(names, h.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// liveSecrets returns the secrets that sign at a time. Every edit drops the others.
func liveSecrets(ep *fanout.Endpoint, at time.Time) (texts []string) {
	for _, secret := range ep.Secrets {
		if secret.LiveAt(at) {
			texts = append(texts, secret.Text)
		}
	}
	return texts
}
