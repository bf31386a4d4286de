package svix

import (
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/apispec"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/dryrun"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/keylock"
)

// An importer imports event types from OpenAPI documents.
//
// A parsed document takes many times its size, which no budget covers, so the server imports one at
// a time. Each account has one request in that queue.
type importer struct {
	accounts keylock.Locks[engine.AccountID]
	server   keylock.Locks[struct{}]
}

type importJSON struct {
	// All of created, updated and archived
	Modified []string `json:"modified" schema:"$ref: TypeNames"`
	// In a dry run, the types to create or update
	ToModify []importedJSON `json:"to_modify,omitzero" schema:"maxItems: 5000, examples: [[]]"`

	// The new types. Not in Svix.
	Created []string `json:"created" schema:"$ref: TypeNames"`
	// The replaced or restored types. Not in Svix.
	Updated []string `json:"updated" schema:"$ref: TypeNames"`
	// The types that replaceAll archives. Not in Svix.
	Archived []string `json:"archived" schema:"$ref: TypeNames"`
	// The number of the document's types that were up to date. Not in Svix.
	Unchanged int `json:"unchanged" schema:"minimum: 0, maximum: 5000"`
}

func (im *importer) handle(c *rest.Call) error {
	in := c.Body()
	request, isDry := fanout.TypeImport{ArchiveOthers: in.Field("replaceAll").Bool()}, in.Field("dryRun").Bool() || c.AsksDryRun()
	if isDry {
		c.Context = dryrun.With(c.Context, dryrun.Run{})
	}
	spec, raw := in.Field("spec"), in.Field("specRaw")
	spec.RawObject()
	in.AcceptIf(jsondec.IsDryRunName)
	if raw.Given() && raw.Raw[0] != '"' {
		raw.Fail("must be a string")
	}
	if err := c.Err(); err != nil {
		return err
	}
	if spec.Given() == raw.Given() {
		return rest.BadRequest("", "give the OpenAPI document either as an object in spec, or as JSON or YAML text in specRaw")
	}
	if err := im.accounts.Lock(c.Context, c.Account); err != nil {
		return err
	}
	defer im.accounts.Unlock(c.Account)
	changes, err := im.run(c, in.Field("spec", "specRaw"), &request)
	if err != nil {
		return err
	}
	return respondWithImport(c, request.Types, changes, isDry)
}

// run reads the types of a request from a document, and imports them.
func (im *importer) run(c *rest.Call, document fields.Field, request *fanout.TypeImport) (_ fanout.TypeChanges, err error) {
	if err := im.server.Lock(c.Context, struct{}{}); err != nil {
		return fanout.TypeChanges{}, err
	}
	defer im.server.Unlock(struct{}{})
	text := document.Raw
	if text[0] == '"' {
		text = jsondec.Unquote(text)
	}
	if request.Types, err = apispec.EventTypes(text); err != nil {
		document.Fail(err.Error())
		return fanout.TypeChanges{}, c.Err()
	}
	return c.Engine.Catalog().ImportEventTypes(c.Context, c.Account, *request)
}

type importResultJSON struct {
	Data importJSON `json:"data"`
}

func respondWithImport(c *rest.Call, types []fanout.ImportedType, changes fanout.TypeChanges, isDry bool) error {
	out := importJSON{
		Modified: slices.Concat(changes.Created, changes.Updated, changes.Archived),
		Created:  changes.Created, Updated: changes.Updated, Archived: changes.Archived,
		Unchanged: len(types) - len(changes.Created) - len(changes.Updated),
	}
	slices.Sort(out.Modified)
	// Without a write there is nothing that a repeated request could do twice.
	c.Reads = isDry || len(out.Modified) == 0
	c.ResponseStored = c.Reads
	if isDry {
		out.ToModify = []importedJSON{}
		size := 0
		for i := range types {
			t := &types[i].EventType
			if _, modified := slices.BinarySearch(out.Modified, t.Name); modified {
				out.ToModify, size = append(out.ToModify, showImported(t)), size+len(t.Schemas)+len(t.Description)
			}
		}
		if err := c.ReserveResponse(size); err != nil {
			return err
		}
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, importResultJSON{out})
}
