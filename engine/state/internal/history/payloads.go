package history

import (
	"cmp"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// Payloads reads the payloads of neighbouring messages faster than [Reader.Payload], by keeping its
// iterators. It sees the messages that were committed before its first use. It must be closed.
type Payloads struct{ view view }

// Payloads returns a Payloads for one goroutine.
func (r Reader) Payloads() *Payloads { return &Payloads{view{reader: r}} }

// Payload is like [Reader.Payload]. Its result is valid until the next call.
func (p *Payloads) Payload(a account.ID, id delivery.ID, now int64) (payload []byte, sealed bool, err error) {
	v := &p.view
	if v.account != a {
		*v = view{reader: v.reader, account: a, err: v.close()}
	}
	m, ok := v.message(id)
	if c := v.in(keys.SpacePayload); ok && !m.payloadGone(now) && c.find(m.appendPayloadKey(nil)) {
		payload = c.value()
		return payload, m.Sealed, v.err
	}
	return nil, false, cmp.Or(v.err, fanout.ErrPayloadGone)
}

// Close closes the iterators.
func (p *Payloads) Close() error { return p.view.close() }
