package record

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/wire"
)

// EncodeApp returns the value of an application.
func EncodeApp(app *fanout.App) []byte {
	b := append(newValue(), app.ID[:]...)
	b = wire.AppendString(b, app.UID)
	b = wire.AppendString(b, app.Name)
	b = binary.AppendVarint(b, int64(app.Rate))
	b = appendMetadata(b, app.Metadata)
	b = appendTime(b, app.CreatedAt)
	b = appendTime(b, app.UpdatedAt)
	return binary.BigEndian.AppendUint64(b, app.TokenGeneration)
}

// DecodeApp reverses EncodeApp.
func DecodeApp(value []byte) (fanout.App, error) {
	r := newReader(value)
	app := fanout.App{
		ID:              readID(r),
		UID:             r.String(),
		Name:            r.String(),
		Rate:            int(r.Varint()),
		Metadata:        readMetadata(r),
		CreatedAt:       readTime(r),
		UpdatedAt:       readTime(r),
		TokenGeneration: r.Uint64(),
	}
	return app, finish(r, "an application")
}

// EncodeEndpoint returns the value of an endpoint. credentials holds the result of
// EncodeCredentials, and is empty for a deleted endpoint.
func EncodeEndpoint(ep *fanout.Endpoint, credentials Private) []byte {
	b := append(newValue(), ep.ID[:]...)
	b = append(b, ep.App[:]...)
	b = wire.AppendString(b, ep.UID)
	b = wire.AppendString(b, ep.Description)
	b = wire.AppendString(b, ep.Target.URL)
	b = wire.AppendString(b, ep.Target.Scheme)
	b = wire.AppendString(b, ep.Target.Host)
	b = binary.AppendUvarint(b, uint64(ep.Target.Port))
	b = wire.AppendString(b, ep.Target.URI)
	b = appendStrings(b, ep.EventTypes)
	b = appendStrings(b, ep.Channels)
	b = binary.AppendVarint(b, int64(ep.Rate))
	b = binary.AppendVarint(b, int64(ep.Version))
	b = appendMetadata(b, ep.Metadata)
	b = wire.AppendBool(b, ep.Disabled)
	b = wire.AppendBool(b, ep.Deleted)
	b = wire.AppendBool(b, ep.ByCustomer)
	b = appendTime(b, ep.CreatedAt)
	b = appendTime(b, ep.UpdatedAt)
	b = appendTime(b, ep.FailingSince)
	return appendPrivate(b, credentials)
}

// DecodeEndpoint reverses EncodeEndpoint.
func DecodeEndpoint(value []byte) (ep fanout.Endpoint, credentials Private, err error) {
	r := newReader(value)
	ep = fanout.Endpoint{
		ID:          readID(r),
		App:         readID(r),
		UID:         r.String(),
		Description: r.String(),
		Target: delivery.Target{
			URL: r.String(), Scheme: r.String(), Host: r.String(), Port: uint16(r.Int(math.MaxUint16)), URI: r.String(),
		},
		EventTypes:   readStrings(r),
		Channels:     readStrings(r),
		Rate:         int(r.Varint()),
		Version:      int(r.Varint()),
		Metadata:     readMetadata(r),
		Disabled:     r.Bool(),
		Deleted:      r.Bool(),
		ByCustomer:   r.Bool(),
		CreatedAt:    readTime(r),
		UpdatedAt:    readTime(r),
		FailingSince: readTime(r),
	}
	credentials = readPrivate(r)
	return ep, credentials, finish(r, "an endpoint")
}

// EncodeCredentials encodes an endpoint's UserInfo, Headers and Secrets.
func EncodeCredentials(ep *fanout.Endpoint) []byte {
	b := wire.AppendString(newValue(), ep.UserInfo)
	b = appendCount(b, len(ep.Headers))
	for _, h := range ep.Headers {
		b = wire.AppendString(wire.AppendString(b, h.Name), h.Value)
	}
	b = appendCount(b, len(ep.Secrets))
	for _, s := range ep.Secrets {
		b = appendTime(appendTime(wire.AppendString(b, s.Text), s.CreatedAt), s.ExpiresAt)
	}
	return b
}

// DecodeCredentials adds the fields that EncodeCredentials has encoded to ep.
func DecodeCredentials(ep *fanout.Endpoint, data []byte) error {
	r := newReader(data)
	ep.UserInfo = r.String()
	for range readCount(r) {
		ep.Headers = append(ep.Headers, delivery.Header{Name: r.String(), Value: r.String()})
	}
	for range readCount(r) {
		ep.Secrets = append(ep.Secrets, account.Secret{Text: r.String(), CreatedAt: readTime(r), ExpiresAt: readTime(r)})
	}
	return finish(r, "an endpoint's credentials")
}

// EncodeEventType returns the value of an event type.
func EncodeEventType(t *fanout.EventType) []byte {
	b := wire.AppendString(newValue(), t.Name)
	b = wire.AppendString(b, t.Description)
	b = wire.AppendBytes(b, t.Schemas)
	b = wire.AppendString(b, t.FeatureFlag)
	b = wire.AppendBool(b, t.Archived)
	b = wire.AppendBool(b, t.Deprecated)
	b = appendTime(b, t.CreatedAt)
	return appendTime(b, t.UpdatedAt)
}

// DecodeEventType reverses EncodeEventType.
func DecodeEventType(value []byte) (fanout.EventType, error) {
	r := newReader(value)
	t := fanout.EventType{
		Name:        r.String(),
		Description: r.String(),
		Schemas:     r.Bytes(),
		FeatureFlag: r.String(),
		Archived:    r.Bool(),
		Deprecated:  r.Bool(),
		CreatedAt:   readTime(r),
		UpdatedAt:   readTime(r),
	}
	return t, finish(r, "an event type")
}

// EncodeBlob returns the value of a stored response or of the token secret.
func EncodeBlob(storedAt time.Time, p Private) []byte {
	return appendPrivate(appendTime(newValue(), storedAt), p)
}

// DecodeBlob reverses EncodeBlob.
func DecodeBlob(value []byte) (storedAt time.Time, p Private, err error) {
	r := newReader(value)
	storedAt, p = readTime(r), readPrivate(r)
	return storedAt, p, finish(r, "a stored response or secret")
}

// EncodeNumber returns the value that holds a rate or an account.
func EncodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// DecodeNumber reverses EncodeNumber.
func DecodeNumber(value []byte) (uint64, error) {
	r := wire.NewReader(value)
	n := r.Uint64()
	return n, finish(&r, "a number")
}

// DecodeID decodes a value that consists of an id.
func DecodeID(value []byte) (fanout.ID, error) {
	r := wire.NewReader(value)
	id := readID(&r)
	return id, finish(&r, "an id")
}
