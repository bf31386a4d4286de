package native

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/paging"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/audit"
)

type auditEndJSON struct {
	nextJSON
	Recording bool `json:"recording"`
}

// listAudit handles GET /v1/audit. An entry's id is also the cursor.
func (h *Handlers) listAudit(c *web.Call) error {
	f := audit.Filter{HideOperator: !c.Caller.IsOperator()}
	if c.Account != engine.AllAccounts {
		f.Account = uint64(c.Account)
	}
	q, err := readList(h, c, audit.ParseID, func(name, value string) (bool, error) { return setAuditField(&f, name, value) })
	if err != nil {
		return err
	}
	if f.Account != 0 && f.Object != "" {
		if app, err := h.Engine.Catalog().App(c.Context, c.Account, f.Object); err == nil {
			f.ObjectApp = fanout.AppPrefix.Format(app.ID)
		} else if !errors.Is(err, engine.ErrNotFound) {
			return err
		}
	}
	trail := audit.TrailOf(h.Engine)
	entries, next, err := trail.List(f, q.From, q.Limit)
	if err != nil {
		return err
	}
	page := paging.Fill(entries, false, func(e *audit.Entry) auditEntryJSON {
		return showAuditEntry(e, h.appOfEntry(c, e))
	})
	if page.Cut {
		next = page.Last.ID
	}
	return writeList(c, page.Data, auditEndJSON{nextJSON{jsonenc.If(next != audit.ID{}, next.String())}, trail.IsRecording()}, &q.warnings)
}

// appOfEntry names an entry's application as it is today. It returns nil if that cannot be read,
// because the trail must stay readable. Without the console, the operator reads no application.
func (h *Handlers) appOfEntry(c *web.Call, e *audit.Entry) *appJSON {
	if e.App == "" || c.Caller.IsOperator() && !h.Console {
		return nil
	}
	app, err := h.Engine.Catalog().App(c.Context, engine.AccountID(e.Account), e.App)
	if err != nil || fanout.AppPrefix.Format(app.ID) != e.App { // a uid may look like an id
		return nil
	}
	return &appJSON{e.App, jsonenc.OrNull(app.UID), app.Name}
}

func setAuditField(f *audit.Filter, name, value string) (known bool, err error) {
	switch name {
	case "account_id": // authorize has read it
	case "since":
		f.Since, err = jsondec.ParseTime(name, value)
	case "until":
		f.Until, err = jsondec.ParseTime(name, value)
	case "actor":
		f.Actor = value
	case "object":
		f.Object = value
	case "action":
		if f.Action = value; value != "" && !slices.ContainsFunc(audit.Actions, func(a audit.Action) bool { return a.Is(value) }) {
			err = problem.Invalid(name, problem.Quote([]byte(value)), "an action such as key.created, or one of "+auditSubjects())
		}
	default:
		return false, nil
	}
	return true, err
}

func auditSubjects() string {
	return strings.Join(slices.Compact(jsonenc.Each(audit.Actions, func(a *audit.Action) string { return a.Subject() })), ", ")
}

// startAudit handles POST /v1/audit/start and returns 204.
func (h *Handlers) startAudit(c *web.Call) error {
	if _, err := jsondec.ParseEmptyObject(c.HTTP.PostBody(), h.MaxWarnings); err != nil {
		return err
	}
	return c.NoContent(audit.TrailOf(h.Engine).Start(c.Context))
}

type auditEntryJSON struct {
	ID        string            `json:"id"`
	At        time.Time         `json:"at"`
	Account   *string           `json:"account_id"`
	Action    audit.Action      `json:"action"`
	Object    auditNameJSON     `json:"object"`
	AppID     *string           `json:"application_id"`
	App       *appJSON          `json:"application,omitzero"`
	Changes   []auditChangeJSON `json:"changes"`
	Actor     auditNameJSON     `json:"actor"`
	RequestID *string           `json:"request_id"`
	Address   *string           `json:"address"`
	Count     int               `json:"count"`
	FirstAt   time.Time         `json:"first_at"`
}

type auditNameJSON struct {
	Type string  `json:"type"`
	ID   *string `json:"id"`
	Name *string `json:"name"`
}

type auditChangeJSON struct {
	Field string  `json:"field"`
	From  *string `json:"from"`
	To    *string `json:"to"`
}

func showAuditEntry(e *audit.Entry, app *appJSON) auditEntryJSON {
	text := jsonenc.OrNull[string]
	return auditEntryJSON{
		ID: e.ID.String(), At: e.ID.Time(), Account: jsonenc.If(e.Account != 0, engine.AccountID(e.Account).String()),
		Action: e.Action, Object: auditNameJSON{e.Object.Type, text(e.Object.ID), text(e.Object.Name)}, AppID: text(e.App), App: app,
		Changes:   jsonenc.Each(e.Changes, func(c *audit.Change) auditChangeJSON { return auditChangeJSON{c.Field, text(c.From), text(c.To)} }),
		Actor:     auditNameJSON{string(e.Actor.Type), text(e.Actor.ID), text(e.Actor.Name)},
		RequestID: text(e.Actor.RequestID), Address: text(e.Actor.Address), Count: e.Count, FirstAt: e.First,
	}
}
