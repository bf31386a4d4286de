package native

import (
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// writeSecret writes a response that caches must not store.
func writeSecret(c *web.Call, status int, parts ...any) error {
	c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return jsonenc.RespondLine(c.HTTP, status, parts...)
}

// readSoleText reads a body whose one known field is a required string. It may also have the shown members.
func readSoleText(c *web.Call, name string, shown ...string) (string, *jsondec.Warnings, error) {
	in := c.Body()
	text, ok := in.Field(name).LookupText()
	if !ok {
		in.Check(problem.Missing(name, "a string"))
	}
	in.Accept(shown...)
	w, err := in.Finish()
	return text, w, err
}

// The members of what the API shows. A request that writes such an object back may have them all.
var (
	accountMembers     = fields.NamesOf[accountJSON]()
	queueMembers       = fields.NamesOf[queueJSON]()
	keyMembers         = fields.NamesOf[keyJSON]()
	secretMembers      = fields.NamesOf[secretJSON]()
	destinationMembers = fields.NamesOf[destinationJSON]()
	scheduleMembers    = fields.NamesOf[scheduleJSON]()
	domainMembers      = slices.Concat(fields.NamesOf[domainJSON](), fields.NamesOf[domainTimesJSON]())

	// DeliveryMembers are those of a delivery, which may be sent anew.
	DeliveryMembers = slices.Concat(fields.NamesOf[deliveryJSON](), fields.NamesOf[listedDeliveryJSON](), fields.NamesOf[payloadJSON]())
)

// refuseRename refuses a body whose id or name is not that of the path, unless the body is a copy of another
// object: it has that object's time of creation, or other fields beside the name of one that exists.
func refuseRename(in *fields.Body, field, current string, exists func(name string) bool) {
	name := in.Shown(field).Text()
	hasOthers := len(in.Names(func(other []byte) bool { return string(other) != field })) > 0
	if name != "" && name != current && !in.Shown("created_at").Given() && !(hasOthers && exists(name)) {
		in.Check(problem.RefusedValue(field, name, "it cannot be changed from "+problem.Quote([]byte(current))+"; leave it out"))
	}
}
