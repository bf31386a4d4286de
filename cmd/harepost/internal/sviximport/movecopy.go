package sviximport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/engine/fanout"
)

// copyApp gives the new server a whole copy, and then opens it for messages. Until then the copy
// refuses them, so it can be overwritten. An open copy may have changes of its own.
func (m *mover) copyApp(ctx context.Context, copied *svixapi.App, isOpen bool) error {
	m.im.Overwrite = !isOpen || m.Overwrite
	m.im.reportSignatureFormat(ctx)
	if m.hasProblems() {
		return nil
	}
	if err := m.writeApp(ctx, copied, isOpen); err != nil || m.hasProblems() {
		return err
	}
	if err := m.im.listEventTypes(ctx); err != nil {
		return err
	}
	endpoints, err := svixapi.All[svixapi.Endpoint](ctx, m.From.FanOut, m.path+"/endpoint", nil)
	if err != nil {
		return fromSource("the endpoints", err)
	}
	present, err := svixapi.All[svixapi.Endpoint](ctx, m.To.FanOut, m.path+"/endpoint", nil)
	if err != nil {
		return err
	}
	for _, e := range endpoints {
		if e.Polling { // a problem would stop the move, and its consumers can finish only after it
			p := pollingProblem(m.app.ID, e)
			m.Progress("warning: "+p.Detail+": "+p.Action, false)
		}
		// An open copy would send to a new endpoint before copyFlow has decided whether it may.
		if isOpen && !slices.ContainsFunc(present, func(p svixapi.Endpoint) bool { return p.ID == e.ID }) {
			if _, err := m.To.API.PauseDestination(ctx, flowOf(e.ID)); err != nil {
				return err
			}
		}
	}
	if isOpen { // its customer may have added endpoints, so one that the old server lacks is no problem
		present = slices.DeleteFunc(present, func(p svixapi.Endpoint) bool {
			isAdded := !slices.ContainsFunc(endpoints, func(e svixapi.Endpoint) bool { return e.ID == p.ID })
			if isAdded {
				m.Progress("warning: only the new server has the endpoint "+p.ID+", which stays: it was added there, or deleted on the old server", false)
			}
			return isAdded
		})
	}
	if err := m.im.copyEndpoints(ctx, m.app.ID, endpoints, present); err != nil {
		return err
	}
	for _, step := range []func(context.Context, svixapi.Endpoint) error{m.copyOldSecrets, m.compare, m.copyFlow} {
		if m.hasProblems() {
			return nil
		}
		for _, e := range endpoints {
			if err := step(ctx, e); err != nil {
				return err
			}
		}
	}
	if err := m.setMovedTo(ctx, m.To, ""); err != nil {
		return err
	}
	m.result.Stage = Prepared
	m.Progress("the new server has the application, and accepts its messages", false)
	return nil
}

// writeApp writes the application without its endpoints, and with fanout.MoveMark.
func (m *mover) writeApp(ctx context.Context, copied *svixapi.App, isOpen bool) error {
	s, app := Subject{App: m.app.ID}, m.app
	if isOpen {
		var again svixapi.App
		if err := m.markCopy(ctx, true); err != nil {
			return err
		} else if err := m.From.FanOut.Get(ctx, m.path, &again); err != nil {
			return fromSource("the application", err)
		} else if again.Metadata[fanout.MoveMark] != "" {
			return cmp.Or(m.markCopy(ctx, false), fmt.Errorf("%s %w: --url and --to-url lead to the same server or cluster", m.App, ErrCannotMove))
		}
	} else {
		app.MovedTo = m.From.Name
	}
	if !m.im.Overwrite {
		m.reportDifferences(s, unequal(map[string]bool{
			"name": app.Name == copied.Name, "uid": app.UID == copied.UID, "rate": app.ThrottleRate == copied.ThrottleRate,
			"metadata": maps.Equal(app.Metadata, withMoveMark(copied.Metadata, false)), "revoked portal links": app.TokenGeneration <= copied.TokenGeneration,
		}))
		return nil
	}
	app.Metadata, app.RateLimit = withMoveMark(app.Metadata, true), 0
	if written, err := m.im.write(ctx, s, "/import"+m.path, app); !written {
		return err
	}
	return m.setMovedTo(ctx, m.To, app.MovedTo) // fails on a release that has ignored the field
}

// copyOldSecrets repeats the rotations whose grace period has not ended. The API hides the old secrets.
func (m *mover) copyOldSecrets(ctx context.Context, e svixapi.Endpoint) error {
	s, path, given := endpointSubject(m.app.ID, e), svixapi.EndpointPath(m.app.ID, e.ID), m.Secrets[e.ID]
	for _, kind := range []struct{ route, method, action, key, field, old, current string }{
		{"/secret", http.MethodPost, "/rotate", "key", "oldSecret", given.OldSecret, given.Secret},
		{"/signature-secret", http.MethodPut, "", "secret", "oldSignatureSecret", given.OldSignatureSecret, given.SignatureSecret},
	} {
		var source, copied map[string]any // the two routes share no field that is always there
		if err := m.From.FanOut.Get(ctx, path+kind.route, &source); err != nil {
			return fromSource(e.ID, err)
		}
		until, err := time.Parse(time.RFC3339, fmt.Sprint(source["oldKeyExpiresAt"]))
		if err != nil { // no old secret signs
			continue
		}
		if err := m.To.FanOut.Get(ctx, path+kind.route, &copied); err != nil {
			return err
		} else if copied["oldKeyExpiresAt"] != nil {
			continue
		}
		if key, _ := source["key"].(string); strings.HasPrefix(key, "whsec_") {
			kind.current = key
		}
		if kind.old == "" || kind.current == "" {
			m.im.report(s, oldSecret, "an earlier secret signs until "+until.Format(time.RFC3339)+", and the receiver may still need it",
				"put "+kind.field+" into --secrets, with the present secret if that is hidden, or move the application after that time")
			continue
		}
		grace := max(int(math.Ceil(time.Until(until).Seconds())), 0)
		for i, secret := range []string{kind.old, kind.current} {
			body := map[string]any{kind.key: secret, "gracePeriodSeconds": i * min(grace, maxGraceSeconds)}
			if _, err := m.To.FanOut.Do(ctx, kind.method, path+kind.route+kind.action, body, nil); isRefusal(err) {
				m.im.report(s, oldSecret, kind.field+" was refused: "+err.Error(), "correct it in --secrets")
				break
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

const maxGraceSeconds = 7 * 24 * 60 * 60

// compare reports what the API shows to differ between an endpoint and its copy.
func (m *mover) compare(ctx context.Context, listed svixapi.Endpoint) error {
	e, err := m.im.readSource(ctx, m.app.ID, listed)
	if err != nil {
		return fromSource(listed.ID, err)
	}
	var present svixapi.Endpoint
	if err := m.To.FanOut.Get(ctx, svixapi.EndpointPath(m.app.ID, e.ID), &present); err != nil {
		return err
	}
	copied, err := readEndpoint(ctx, m.To.FanOut, m.app.ID, present)
	if err != nil {
		return err
	}
	had, err := m.im.readPresent(ctx, m.app.ID, &present)
	if err != nil {
		return err
	}
	names := append(differences(e, copied), unequal(map[string]bool{
		"disabled": e.Disabled == copied.Disabled, "restricted": e.Restricted == copied.Restricted,
		"headers":  slices.EqualFunc(e.hiddenHeaders, copied.hiddenHeaders, strings.EqualFold),
		"settings": slices.Equal(e.Features, copied.Features),
	})...)
	for _, p := range m.im.parts(e, &had, Supplied{}) {
		if !p.present || p.differs || !p.supplied && !p.same {
			names = append(names, p.name)
		}
	}
	s := endpointSubject(m.app.ID, listed)
	for _, feature := range copied.Features {
		if !slices.Contains(e.Features, feature) {
			m.im.reportSurplusSetting(s, feature)
			return nil
		}
	}
	m.reportDifferences(s, slices.Compact(sorted(names)))
	return nil
}

func (m *mover) reportDifferences(s Subject, names []string) {
	if len(names) == 0 {
		return
	}
	action := "make the copy equal with `harepost endpoints`, or give all its hidden values in --secrets"
	if !m.im.Overwrite {
		action = "replace the copy with --overwrite; or, to keep it, run `harepost apps update " + m.app.ID + " --moved-to " + m.To.Name +
			"` on the old server, and this command again"
	}
	m.im.report(s, differs, "the servers differ in: "+strings.Join(names, ", "), action)
}
