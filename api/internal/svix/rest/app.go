package rest

import (
	"bytes"
	"errors"
	"strings"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
)

var shownApp = Shown{Names: fields.NamesOf[AppJSON](), Doubtful: []string{"provider", "movedTo"}, Mark: "rateLimit"}

// An AppChange has the fields of an application in a request.
type AppChange struct {
	Name, UID string
	metadata  map[string]string
	rate      Twins[int]

	in      *fields.Object
	partial bool // absent fields keep their values
}

// ReadApp reads the fields of an application. The name is required unless the object is partial.
func ReadApp(in *fields.Object, partial bool) *AppChange {
	name := in.Field("name")
	if partial {
		name.NotNull()
	} else {
		name.Required()
	}
	text := ReadText(name)
	if bytes.HasPrefix(name.Raw, []byte(`"`)) && strings.TrimSpace(text) == "" {
		name.Fail("must not be empty")
	}
	shownApp.Accept(in)
	return &AppChange{
		Name: text, UID: ReadUID(in.Field("uid"), fanout.AppPrefix), rate: ReadRate(in),
		metadata: ReadMetadata(in.Field("metadata")), in: in, partial: partial,
	}
}

// Apply changes an application, whose id has the prefix p in responses. Its errors go to Call.Err.
func (ch *AppChange) Apply(app *fanout.App, p fanout.Prefix) {
	CheckID(ch.in, p, app.ID, app.UID, ch.UID)
	app.Rate = ch.rate.Resolve(app.Rate, app.UpdatedAt, ch.partial)
	if !ch.partial {
		app.Name, app.UID, app.Metadata = ch.Name, ch.UID, ch.metadata
		return
	}
	fields.Patch(ch.in, &app.Name, ch.Name, "name")
	fields.Patch(ch.in, &app.UID, ch.UID, "uid")
	fields.Patch(ch.in, &app.Metadata, ch.metadata, "metadata")
}

// New is Apply for a new application.
func (ch *AppChange) New(p fanout.Prefix) (app fanout.App) {
	ch.Apply(&app, p)
	return app
}

// ReadNestedApp reads a nested application, or returns nil.
func ReadNestedApp(f fields.Field) *fanout.App {
	if f.RawObject() == nil {
		return nil
	}
	return new(ReadApp(f.Object(), false).New(fanout.AppPrefix))
}

// EnsureApp returns the application of the path. If the path has an unknown uid, it creates the
// application from the request's field "application", which may be nil. That needs the full scope.
func (c *Call) EnsureApp(given *fanout.App) (fanout.App, error) {
	if c.App != nil {
		return *c.App, nil
	}
	return c.EnsureAppAt(c.PathValue("app"), given)
}

// EnsureAppAt is EnsureApp for an id or uid that is in no path.
func (c *Call) EnsureAppAt(ref string, given *fanout.App) (fanout.App, error) {
	app, err := c.Engine.Catalog().App(c.Context, c.Account, ref)
	if given == nil || !errors.Is(err, fanout.ErrNotFound) || strings.HasPrefix(ref, string(fanout.AppPrefix)) {
		return app, err
	}
	if err := c.Caller.Require(web.Full); err != nil {
		return app, err
	}
	if given.UID != ref {
		kind := "application_uid_mismatch"
		if given.UID == "" {
			kind = "application_uid_missing"
		}
		return app, invalidAs(kind, "must equal the uid in the path", "body", "application", "uid")
	}
	app, _, err = c.Engine.Catalog().CreateApp(c.Context, c.Account, *given, true)
	return app, err
}

// AppJSON is an application in a response.
type AppJSON struct {
	ID              string            `json:"id" schema:"$ref: AppID"`
	UID             *string           `json:"uid"`
	Name            string            `json:"name"`
	ThrottleRate    *int              `json:"throttleRate"`
	RateLimit       *int              `json:"rateLimit"`
	Metadata        map[string]string `json:"metadata"`
	MovedTo         string            `json:"movedTo,omitzero" schema:"$ref: MovedTo"`
	TokenGeneration uint64            `json:"tokenGeneration,omitzero" schema:"$ref: TokenGeneration"`
	// Present if it is an inbox: its provider
	Provider  string `json:"provider,omitzero" schema:"examples: [stripe]"`
	CreatedAt Time   `json:"createdAt"` // When it was created
	UpdatedAt Time   `json:"updatedAt"` // When it was last changed
}

// ShowApp returns app as a response has it.
func ShowApp(app *fanout.App) AppJSON {
	v := AppJSON{
		ID: fanout.AppPrefix.Format(app.ID), UID: jsonenc.OrNull(app.UID), Name: app.Name,
		ThrottleRate: jsonenc.OrNull(app.Rate), RateLimit: jsonenc.OrNull(app.Rate), Metadata: app.Metadata, MovedTo: app.MovedTo,
		TokenGeneration: app.TokenGeneration, CreatedAt: Time(app.CreatedAt), UpdatedAt: Time(app.UpdatedAt),
	}
	if in := app.Inbox; in != nil {
		v.Provider = in.Provider
	}
	return v
}
