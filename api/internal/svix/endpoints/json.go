package endpoints

import (
	"strconv"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// AppendFields appends the fields of an endpoint except its metadata, without braces. Renamed
// fields appear under both names, for the 1.x and 2.x libraries.
func AppendFields(b []byte, c *rest.Call, e *fanout.Endpoint) []byte {
	b = rest.AppendID(append(b, `"id":`...), fanout.EndpointPrefix, e.ID)
	b = jsonenc.AppendStringOrNull(append(b, `,"uid":`...), e.UID)
	b = jsonenc.AppendString(append(b, `,"url":`...), shownURL(c, e))
	b = jsonenc.AppendString(append(b, `,"description":`...), e.Description)
	b = rest.AppendStringsOrNull(append(b, `,"eventTypes":`...), e.EventTypes)
	b = rest.AppendStringsOrNull(append(b, `,"filterTypes":`...), e.EventTypes)
	b = rest.AppendStringsOrNull(append(b, `,"channels":`...), e.Channels)
	b = jsonenc.AppendIntOrNull(append(b, `,"throttleRate":`...), e.Rate)
	b = jsonenc.AppendIntOrNull(append(b, `,"rateLimit":`...), e.Rate)
	b = strconv.AppendInt(append(b, `,"version":`...), int64(e.Version), 10)
	b = strconv.AppendBool(append(b, `,"disabled":`...), e.Disabled)
	b = rest.AppendTime(append(b, `,"createdAt":`...), e.CreatedAt)
	return rest.AppendTime(append(b, `,"updatedAt":`...), e.UpdatedAt)
}

func appendEndpoint(b []byte, c *rest.Call, e *fanout.Endpoint) []byte {
	b = AppendFields(append(b, '{'), c, e)
	return append(rest.AppendMap(append(b, `,"metadata":`...), e.Metadata), '}')
}

func writePage(c *rest.Call, page fanout.Page[fanout.Endpoint]) error {
	return rest.WritePage(c, page,
		func(e *fanout.Endpoint) string { return fanout.EndpointPrefix.Format(e.ID) },
		func(b []byte, e *fanout.Endpoint) []byte { return appendEndpoint(b, c, e) })
}
