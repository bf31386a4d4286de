package svixcmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/nearest"
)

// maxSuggestedTypes bounds the event types that are compared with an unknown one.
const maxSuggestedTypes = 4 * svixapi.MaxPage

// checkAccepted returns what is probably wrong with an accepted message, and whether it has attempts
// that the key can follow. The message is accepted, so a failed request only ends the checks.
func (a appArgs) checkAccepted(sh *terminal.Shell, api *remote.Session, m client.Message) (warnings []string, canFollow bool) {
	var t client.EventType
	switch err := api.Get(sh.Ctx, eventTypesRoute.Item(m.EventType).Path, &t); {
	case errors.Is(err, client.ErrNotFound):
		var app svixapi.App
		_ = api.Get(sh.Ctx, a.appRoute().Path, &app)
		if app.Provider == "" { // an inbox's types need not exist
			warnings = append(warnings, a.unknownTypeWarning(sh, api, m.EventType))
		}
	case err != nil:
		return nil, !errors.Is(err, client.ErrForbidden)
	case t.Archived:
		warnings = append(warnings, fmt.Sprintf("the event type %s is archived; to restore it: %s --no-archived", m.EventType, a.command("event-types update", m.EventType)))
	}
	var stored struct {
		ID       string
		Delivery struct{ Status string }
	}
	_ = api.Get(sh.Ctx, messageArgs{a, ref(m.ID)}.messageRoute().Path+"?with_content=false&with_status=true", &stored)
	reason := map[string]string{"unmatched": "no endpoint subscribes to it", "skipped": "every endpoint that subscribes to it is disabled"}[stored.Delivery.Status]
	if stored.Delivery.Status == "skipped" && slices.ContainsFunc(a.skipReasons(sh, api, m.ID), func(r string) bool { return r != "disabled" }) {
		return append(warnings, "the message is stored, but every endpoint that subscribes to it has skipped it: "+a.command("messages endpoints", a.App, m.ID)), false
	}
	if reason != "" {
		warnings = append(warnings, "the message is stored, but "+reason+": "+a.command("endpoints list", a.App))
	}
	return warnings, reason == ""
}

// skipReasons returns why the first endpoints of an accepted message have skipped it, or nil if the
// key cannot read that.
func (a appArgs) skipReasons(sh *terminal.Shell, api *remote.Session, message string) (words []string) {
	var page svixapi.Page[progress]
	_ = api.Get(sh.Ctx, messageArgs{a, ref(message)}.progressRoute(svixapi.MaxPage).Path, &page)
	for _, e := range page.Data {
		if e.status() == "skipped" {
			words = append(words, e.reasonWord())
		}
	}
	return words
}

func (a appArgs) unknownTypeWarning(sh *terminal.Shell, api *remote.Session, name string) string {
	var names []string
	for page := range svixapi.Pages[client.EventType](sh.Ctx, api, eventTypesRoute.Path, nil, maxSuggestedTypes) {
		for _, t := range page.Data {
			names = append(names, t.Name)
		}
	}
	warning := fmt.Sprintf("the event type %s is unknown, so only endpoints for all event types or with a matching wildcard get it", name)
	if near := nearest.Names(name, names); len(near) > 0 {
		return warning + nearest.Question(near)
	}
	return warning + "; to add it: " + a.command("event-types create", name)
}
