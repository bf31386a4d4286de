package svixcmd

import (
	"cmp"
	"fmt"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

// healthCell summarizes an endpoint's health. h is nil if the server does not report it.
func healthCell(p terminal.Painter, h *client.EndpointHealth) terminal.Cell {
	if h == nil || h.State == "disabled" {
		return cell("")
	}
	if h.FailingSince != nil {
		return terminal.Painted(healthText(h), p.Red)
	}
	if h.Late > 0 {
		return terminal.Painted(healthText(h), p.Yellow)
	}
	return terminal.Painted(healthText(h), p.Status)
}

// healthText is the text of healthCell, also for a disabled endpoint.
func healthText(h *client.EndpointHealth) string {
	if h == nil {
		return ""
	}
	text := h.State
	if h.FailingSince != nil {
		text += " for " + phrase.Duration(time.Since(*h.FailingSince))
		if h.Cause != nil {
			text += ", " + terminal.CauseText(h.Cause.Code, h.Cause.HTTPStatus)
		}
	}
	if h.Late > 0 && h.FailingSince == nil {
		text = phrase.Count(h.Late) + " late"
	}
	if h.Waiting > 0 {
		text += ", " + phrase.Count(h.Waiting) + " waiting"
	}
	if h.Filtered > 0 {
		text += ", filter drops all"
	}
	return text
}

// healthOf returns what an item of the ranking has of its endpoint's health.
func healthOf(e *client.FailingEndpoint) *client.EndpointHealth {
	h := &client.EndpointHealth{State: e.State, FailingSince: e.FailingSince, Waiting: e.Waiting}
	if c := e.Cause; c != nil {
		h.Cause = &client.EndpointFailure{Code: c.Code, HTTPStatus: *cmp.Or(c.HTTPStatus, new(0))}
	}
	return h
}

// printHealth prints the fields of an endpoint's health. h is nil if the server does not report it.
func printHealth(sh *terminal.Shell, h *client.EndpointHealth) {
	if h == nil {
		return
	}
	now := time.Now()
	switch {
	case h.FailingSince != nil:
		terminal.PrintField(sh, "health", "failing since "+terminal.MomentText(h.FailingSince, now))
	case h.Late > 0:
		terminal.PrintField(sh, "health", phrase.Plural(h.Late, "message is late", "messages are late")+"; see `harepost status --kind deliveries_overdue`")
	case h.State == "healthy" && h.Cause != nil:
		terminal.PrintField(sh, "health", "healthy, but some messages fail")
	case h.State != "disabled":
		terminal.PrintField(sh, "health", h.State)
	}
	if c := h.Cause; c != nil {
		terminal.PrintField(sh, "last error", fmt.Sprintf("%s: %s (%s)", c.Code, c.Text, c.MessageID))
	}
	if h.Waiting > 0 {
		terminal.PrintField(sh, "waiting", phrase.Plural(h.Waiting, "message", "messages"))
	}
	if h.Filtered > 0 {
		terminal.PrintField(sh, "filtered", "its filter has dropped the last "+phrase.Plural(h.Filtered, "message", "messages")+"; check it with `endpoints filter try`")
	}
	if h.NextAttemptAt != nil {
		terminal.PrintField(sh, "next try", terminal.MomentText(h.NextAttemptAt, now))
	}
	if h.LastSuccessAt != nil {
		terminal.PrintField(sh, "last success", terminal.MomentText(h.LastSuccessAt, now))
	}
}
