package reads

import (
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
)

// A payloadFilter applies Filter.Payload to the deliveries of one page. It searches only what Get
// would show, so a body that is dropped, erased or redacted never matches.
type payloadFilter struct {
	*Reader
	state    *state.State
	payloads *state.HistoryPayloads
	now      time.Time
	text     TextFinder

	skipsCallbacks bool // see Filter.HidesURLs

	// The deliveries of a message are adjacent, and share its payload.
	message     delivery.ID
	wasFinished bool // a pending delivery keeps an expired payload
	hadText     bool

	isDeleted map[fanout.ID]bool // by application
}

// matches implements state.ListOptions.MatchPayload.
func (p *payloadFilter) matches(d *delivery.Delivery, found *state.Stored) (_ bool, searchedBytes int, err error) {
	if !d.Message.ID.IsZero() {
		return p.matchesMessage(d, found)
	}
	if d.HidesBody() || !found.Row.HasBody || p.skipsCallbacks && d.CallbackOf != "" {
		return false, 0, nil
	}
	body, headers := found.Row.Body, d.Headers
	var cipher seal.Delivery
	if d.Sealed {
		if cipher, err = p.vault.Sealer(account.ID(d.Account), d.ID); err != nil {
			return false, 0, err
		}
		if body, err = p.vault.OpenBody(cipher, body); err != nil {
			return false, 0, err
		}
	}
	if p.text.isPlain(body) {
		return p.text.IsIn(body), len(body), nil
	}
	if d.Sealed {
		var rec delivery.Record
		if err := errors.Join(found.Row.DecodeRecord(&rec), rec.OpenHeaders(cipher)); err != nil {
			return false, 0, err
		}
		headers = rec.Headers
	}
	isMatch, searchedBytes := p.text.isInSend(body, headers)
	return isMatch, searchedBytes, nil
}

func (p *payloadFilter) matchesMessage(d *delivery.Delivery, found *state.Stored) (_ bool, searchedBytes int, err error) {
	if d.Message.ID == p.message && found.Status.Final() == p.wasFinished {
		return p.hadText, 0, nil
	}
	var content vault.Content
	stored, isSealed, err := found.Payload(p.payloads.Payload, &delivery.Record{Account: d.Account, Message: d.Message}, p.now)
	if err == nil {
		content, err = p.vault.OpenPayload(account.ID(d.Account), d.Message.ID, stored, isSealed)
	}
	p.message, p.wasFinished, p.hadText = d.Message.ID, found.Status.Final(), false
	if err == nil {
		p.hadText, searchedBytes, err = p.text.IsInMessage(&content, d.Message.ContentType)
	}
	if err != nil && !errors.Is(err, fanout.ErrPayloadGone) {
		return false, 0, err
	}
	if !p.hadText {
		return false, searchedBytes, nil
	}
	isDeleted, isKnown := p.isDeleted[d.Message.App]
	if !isKnown {
		isDeleted, err = ofDeletedApp(p.state, found)
	}
	p.isDeleted[d.Message.App], p.hadText = isDeleted, !isDeleted
	return p.hadText, searchedBytes, err
}
