package receivers

import (
	"context"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/delivery/transform"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/internal/filter"
	"github.com/harepost/harepost/internal/script"
)

// Sample returns a message of an application as filters and scripts see it, by its id or eventId. The
// error can be fanout.ErrPayloadGone.
func (s *Service) Sample(ctx context.Context, a account.ID, app fanout.ID, ref string) (fanout.Message, error) {
	m, err := s.opts.History.Message(ctx, a, app, ref, false)
	if err != nil {
		return m, err
	}
	id, _ := m.ID.Short()
	return s.opts.Messages.Stored(a, id)
}

// FilterEvent returns a message as filters see it. One without an id is accepted now.
func (s *Service) FilterEvent(m *fanout.Message) *filter.Event {
	accepted := s.opts.Core.Now()
	if !m.ID.IsZero() {
		accepted = m.ID.Time()
	}
	return messages.EventOf(m, accepted)
}

// TryScript runs a script on a message, and sends nothing. It has the errors of [script.Pool.Run].
func (s *Service) TryScript(ctx context.Context, a account.ID, ep *fanout.Endpoint, code *script.Script, m *fanout.Message) (transform.Output, error) {
	out, err := s.opts.Scripts.Apply(ctx.Done(), &transform.Input{
		Account: a, Endpoint: ep, Script: code, Preview: true, EventType: m.EventType, Payload: m.Payload, Params: script.FitParams(m.ScriptParams),
		Received: m.Received,
	})
	if err != nil || out.Cancel {
		return out, err
	}
	if out.Restricted && !ep.ByCustomer && !s.opts.Catalog.NeedsApproval(a, ep) { // an attempt reports that only if its address is refused
		out.Warnings = append(out.Warnings, transform.RestrictedWarning)
	}
	if _, _, warning := ep.Credential.ForTokenURL(ep.Target); warning != "" && (!out.Moved || out.Chooser.MayUse(ep.Credential.OAuth.Owner())) {
		out.Warnings = append(out.Warnings, warning)
	}
	return out, nil
}

// CheckScript returns a *script.Failure unless code compiles, and defines a handler.
func (s *Service) CheckScript(ctx context.Context, app fanout.ID, code string) error {
	_, err := s.opts.Scripts.Pool.Run(ctx.Done(), &script.Job{Owner: transform.OwnerOf(app), Code: code})
	return err
}
