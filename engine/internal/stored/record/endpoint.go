package record

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/lane"
)

// Endpoint is an endpoint, under its application's id and its own. Its uid has no index, because an
// application's endpoints are always read together.
var Endpoint = Declare(Kind[fanout.Endpoint]{
	Prefix: 'e', Name: "endpoint", Protocol: protocol.Records, MaxBytes: 64 << 10,
	Fields: endpointFields, ID: endpointID,
	Agrees:   func(ep *fanout.Endpoint, get Getter) error { return checkEndpoint(ep, false, get) },
	Describe: describeEndpoint,
	OwnLimits: func(ep *fanout.Endpoint) *fanout.Endpoint {
		plain := *ep
		plain.Handling = fanout.Handling{}
		return &plain
	},
})

// DeletedEndpoint is a deleted endpoint, without its credentials.
var DeletedEndpoint = Declare(Kind[fanout.Endpoint]{
	Prefix: 'd', Name: "endpoint", Protocol: protocol.Records,
	Fields: endpointFields, ID: endpointID,
	Agrees: func(ep *fanout.Endpoint, get Getter) error { return checkEndpoint(ep, true, get) },
})

func endpointID(ep *fanout.Endpoint) string { return string(ep.App[:]) + string(ep.ID[:]) }

// EndpointOf returns the endpoint in the key of an endpoint.
func EndpointOf(key []byte) (id fanout.ID, ok bool) {
	if len(key) != 1+2*idBytes || Prefix(key[0]) != Endpoint.Prefix {
		return id, false
	}
	return fanout.ID(key[1+idBytes:]), true
}

// DecodeEndpointNames is like DecodeAppNames for an endpoint's ids, uid, description and target.
func DecodeEndpointNames(value []byte, ep *fanout.Endpoint) error {
	c := codec.Decoder(value, nil)
	c.Version(version)
	endpointNames(&c, ep)
	return c.Err()
}

func endpointNames(c *codec.Coder, ep *fanout.Endpoint) {
	c.Fixed(ep.ID[:])
	c.Fixed(ep.App[:])
	c.String(&ep.UID)
	c.String(&ep.Description)
	targetFields(c, &ep.Target)
}

func targetFields(c *codec.Coder, t *delivery.Target) {
	c.String(&t.URL)
	c.String(&t.Scheme)
	c.String(&t.Host)
	c.Uint16(&t.Port)
	c.String(&t.URI)
}

// endpointFields names the fields of an endpoint. SummarizeEndpoint knows those that are not optional.
func endpointFields(c *codec.Coder, ep *fanout.Endpoint) {
	endpointNames(c, ep)
	c.Strings(&ep.EventTypes)
	c.Strings(&ep.Channels)
	c.Int(&ep.Rate)
	c.Int(&ep.Version)
	c.Map(&ep.Metadata)
	c.Bool(&ep.Disabled)
	c.Bool(&ep.Deleted)
	c.Bool(&ep.ByCustomer)
	c.Time(&ep.CreatedAt)
	c.Time(&ep.UpdatedAt)
	c.Time(&ep.FailingSince)
	c.Secret(func(c *codec.Coder) {
		if !ep.Deleted {
			credentialFields(c, ep)
		}
	})
	// Trusted is this field with the value false. Earlier releases read that as no approval, so it needs
	// no new format, and prevents no downgrade.
	if c.Optional(1, protocol.Release0_3, "approving an endpoint's URL", ep.Approved || ep.Trusted) {
		c.Bool(&ep.Approved)
		if c.Decoding() {
			ep.Trusted = !ep.Approved
		}
	}
	if c.Optional(2, protocol.Release0_3, "the reason for disabling an endpoint", ep.DisabledReason != "") {
		c.String(&ep.DisabledReason)
	}
	handlingFields(c, &ep.Handling)
	if c.Optional(10, protocol.Release0_4, "inboxes", ep.OfInbox) {
		c.Bool(&ep.OfInbox)
	}
	if c.Optional(11, protocol.Release0_4, "polling endpoints", ep.Polling) {
		c.Bool(&ep.Polling)
	}
	if c.Optional(12, protocol.Release0_4, "polling endpoints", len(ep.PollTokens) > 0) {
		c.Secret(func(c *codec.Coder) { secretFields(c, &ep.PollTokens) })
	}
	if c.Optional(13, protocol.Release0_11, "an event type that ends in .*", ep.HasWildcard) {
		c.Bool(&ep.HasWildcard)
	}
}

func credentialFields(c *codec.Coder, ep *fanout.Endpoint) {
	c.Version(version)
	c.String(&ep.UserInfo)
	for i := range codec.List(c, &ep.Headers) {
		c.String(&ep.Headers[i].Name)
		c.String(&ep.Headers[i].Value)
	}
	secretFields(c, &ep.Secrets)
}

func secretFields(c *codec.Coder, secrets *[]account.Secret) {
	list := codec.List(c, secrets)
	for i := range list {
		c.String(&list[i].Text)
		c.Time(&list[i].CreatedAt)
		c.Time(&list[i].ExpiresAt)
	}
}

func checkEndpoint(ep *fanout.Endpoint, deleted bool, get Getter) error {
	var rate []byte
	if ep.Rate > 0 {
		rate = EncodeNumber(uint64(ep.Rate))
	}
	switch {
	case ep.Deleted != deleted:
		return errWrongKey
	case !HasApp(ep.App, get):
		return fmt.Errorf("there is no application %s", fanout.AppPrefix.Format(ep.App))
	case deleted:
	case !bytes.Equal(get(EndpointApp.Key(ep.ID)), ep.App[:]):
		return errors.New("the endpoint's id does not lead to its application")
	case !bytes.Equal(get(RateKey(ep.ID)), rate):
		return fmt.Errorf("the endpoint's destination does not have its rate of %d", ep.Rate)
	case !bytes.Equal(get(Expiry.Key(ep.App, ep.ID)), ExpiryOf(ep)):
		return errors.New("the expiry of the endpoint's certificates is not indexed")
	}
	return nil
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
	case ep == nil && old.Polling:
		return entry(audit.EndpointDeleted, old, nil)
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
	if !ep.Polling && (old.Target != ep.Target || old.UserInfo != ep.UserInfo) {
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
	c.Value("polling", old.Polling, ep.Polling)
	c.Hidden("poll_token", old.Polling && !slices.Equal(old.PollTokens, ep.PollTokens))
	c.Value("restricted", old.ByCustomer, ep.ByCustomer)
	c.Value("approved", old.Trusted, ep.Trusted)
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
