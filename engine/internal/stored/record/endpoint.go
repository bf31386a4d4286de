package record

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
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

// DecodeEndpointState is like DecodeEndpointNames for all fields up to Disabled.
func DecodeEndpointState(value []byte, ep *fanout.Endpoint) error {
	c := codec.Decoder(value, nil)
	c.Version(version)
	endpointState(&c, ep)
	return c.Err()
}

func endpointState(c *codec.Coder, ep *fanout.Endpoint) {
	endpointNames(c, ep)
	c.Strings(&ep.EventTypes)
	c.Strings(&ep.Channels)
	c.Int(&ep.Rate)
	c.Int(&ep.Version)
	c.Map(&ep.Metadata)
	c.Bool(&ep.Disabled)
}

func endpointFields(c *codec.Coder, ep *fanout.Endpoint) {
	endpointState(c, ep)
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
	if c.Optional(1, protocol.Release0_3, "lifting an endpoint's restriction", ep.Approved) {
		c.Bool(&ep.Approved)
	}
	if c.Optional(2, protocol.Release0_3, "the reason for disabling an endpoint", ep.DisabledReason != "") {
		c.String(&ep.DisabledReason)
	}
	handlingFields(c, &ep.Handling)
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
