package sviximport

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/phrase"
)

// flowOf returns the name of an endpoint's destination.
func flowOf(endpoint string) string { return "flow:" + endpoint }

// readFlow returns an endpoint's destination, which is zero if it has neither traffic nor settings.
func readFlow(ctx context.Context, server Server, endpoint string) (client.Destination, error) {
	list, err := server.API.Destination(ctx, flowOf(endpoint))
	if len(list) > 0 {
		return list[0], nil
	} else if svixapi.HasStatus(err, http.StatusNotFound) {
		err = nil
	}
	return client.Destination{}, err
}

// hasRefreshToken reports whether an endpoint of the old server has a token that its use may replace.
func (m *mover) hasRefreshToken(ctx context.Context, e *svixapi.Endpoint) (bool, error) {
	if !slices.Contains(e.Features, "oauth") {
		return false, nil
	}
	var o svixapi.Setting[svixapi.OAuth]
	err := m.From.FanOut.Get(ctx, svixapi.EndpointPath(m.app.ID, e.ID)+"/oauth-config", &o)
	return o.Config.Native().GrantType == credential.RefreshToken, fromSource(e.ID, err)
}

// copyFlow copies the limits and the pause of an endpoint's destination. It also pauses a copy that
// must not send while the old server does. A paused endpoint keeps its messages; a disabled one would not.
func (m *mover) copyFlow(ctx context.Context, e svixapi.Endpoint) error {
	source, err := readFlow(ctx, m.From, e.ID)
	if err != nil {
		return fromSource("the destination of "+e.ID, err)
	}
	isHeld, err := m.hasRefreshToken(ctx, &e)
	if err != nil {
		return err
	}
	if isHeld = isHeld || slices.Contains(e.Features, "order"); isHeld {
		m.result.Held = append(m.result.Held, e.ID)
	}
	if source.Rate != nil && *source.Rate == float64(cmp.Or(e.ThrottleRate, m.app.ThrottleRate)) {
		source.Rate = nil // a busy destination shows its endpoint's rate, which the customer may raise
	}
	change := client.DestinationChange{
		Rate: source.Rate, NoRate: source.Rate == nil, Parallelism: source.Parallelism, NoParallelism: source.Parallelism == nil, NoQuota: source.Quota == nil,
	}
	if source.Quota != nil {
		change.Quota = &source.Quota.Quota
	}
	if _, err := m.To.API.ChangeDestination(ctx, flowOf(e.ID), change); err != nil {
		return err
	}
	if isHeld || source.Paused {
		_, err = m.To.API.PauseDestination(ctx, flowOf(e.ID))
	} else {
		_, err = m.To.API.ResumeDestination(ctx, flowOf(e.ID))
	}
	return err
}

// release resumes each paused copy when the old server has drained its endpoint, and ends the move.
func (m *mover) release(ctx context.Context) error {
	if err := m.listHeld(ctx); err != nil {
		return err
	}
	if err := m.reportRefused(ctx); err != nil || m.hasProblems() {
		return err
	}
	if err := m.await(ctx, func() ([]Problem, error) { return m.releaseDrained(ctx) }); err != nil || m.hasProblems() {
		return err
	}
	if err := m.markCopy(ctx, false); err != nil {
		return err
	}
	m.result.Stage = Moved
	endpoints, err := svixapi.All[svixapi.Endpoint](ctx, m.From.FanOut, m.path+"/endpoint", url.Values{"with_health": {"true"}})
	for _, e := range endpoints {
		if e.Health != nil {
			m.result.Pending += e.Health.Waiting
		}
	}
	return fromSource("the endpoints", err)
}

// listHeld finds the paused copies. Once the move has ended, a pause is the user's.
func (m *mover) listHeld(ctx context.Context) error {
	m.result.Held = []string{}
	var app svixapi.App
	if err := m.To.FanOut.Get(ctx, m.path, &app); err != nil || app.Metadata[fanout.MoveMark] == "" {
		return err
	}
	endpoints, err := svixapi.All[svixapi.Endpoint](ctx, m.To.FanOut, m.path+"/endpoint", nil)
	for _, e := range endpoints {
		if flow, err := readFlow(ctx, m.To, e.ID); err != nil {
			return err
		} else if flow.Paused {
			m.result.Held = append(m.result.Held, e.ID)
		}
	}
	return err
}

// releaseDrained resumes the copies of the drained endpoints, and describes the others.
func (m *mover) releaseDrained(ctx context.Context) (left []Problem, _ error) {
	for _, id := range slices.Clone(m.result.Held) {
		flow, err := readFlow(ctx, m.From, id)
		if err != nil {
			return nil, fromSource("the destination of "+id, err)
		}
		if p, err := m.undrained(ctx, id, &flow); err != nil {
			return nil, err
		} else if p != nil {
			left = append(left, *p)
			continue
		}
		// A refused message is older than those that the copy holds.
		if err := m.reportRefused(ctx); err != nil || m.hasProblems() {
			return nil, err
		}
		if !flow.Paused {
			if _, err := m.To.API.ResumeDestination(ctx, flowOf(id)); err != nil {
				return nil, err
			}
			m.Progress("the new server sends to "+id, false)
		}
		m.result.Held = slices.DeleteFunc(m.result.Held, func(held string) bool { return held == id })
	}
	return left, nil
}

// undrained returns why the copy of an endpoint must still wait for the old server, or nil.
func (m *mover) undrained(ctx context.Context, id string, flow *client.Destination) (*Problem, error) {
	path := svixapi.EndpointPath(m.app.ID, id)
	var e svixapi.Endpoint
	if err := m.From.FanOut.Get(ctx, path, &e); svixapi.HasStatus(err, http.StatusNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, fromSource(id, err)
	}
	var order struct {
		First   *struct{ MsgID, State string }
		Waiting int64
	}
	if err := m.From.FanOut.Get(ctx, path+"/order", &order); err != nil {
		return nil, fromSource(id, err)
	}
	// Unlike the destination, the history counts a message from the moment of its acceptance.
	var stats struct{ Pending, Sending int64 }
	hasToken, err := m.hasRefreshToken(ctx, &e)
	if hasToken {
		err = fromSource(id, m.From.FanOut.Get(ctx, path+"/stats", &stats))
		stats.Pending = max(stats.Pending+stats.Sending, flow.Pending)
	}
	if err != nil || order.First == nil && stats.Pending == 0 {
		return nil, err
	}
	s, again := endpointSubject(m.app.ID, e), "run this command again; until then the new server keeps the endpoint's messages"
	p := &Problem{s, notDrained, fmt.Sprintf("the old server has %s for %s", phrase.Plural(max(stats.Pending, order.Waiting+1), "message", "messages"), id), again}
	switch {
	case flow.Paused:
		p.Detail, p.Action = p.Detail+", which is paused", "run `harepost destinations resume "+flowOf(id)+"` there; then "+again
	case order.First != nil && order.First.State == "failed":
		p.Detail += ", and " + order.First.MsgID + " has failed and blocks the order"
		p.Action = "on the old server, replay it or run " + s.command("order skip", "--message "+order.First.MsgID) + "; then " + again
	}
	return p, nil
}
