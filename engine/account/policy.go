package account

import (
	"encoding/binary"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/wire"
)

// The decoder's limits, which a delivery's record has too.
const maxPolicyAttempts, maxPolicyMillis = 1 << 20, 1 << 40

func appendPolicy(dst []byte, p *delivery.Policy) []byte {
	dst = binary.AppendUvarint(dst, uint64(p.MaxAttempts))
	dst = wire.AppendBool(append(dst, byte(p.Backoff), byte(p.Jitter)), p.RespectRetryAfter)
	for _, d := range [...]time.Duration{p.BaseDelay, p.MaxDelay, p.Timeout} {
		dst = binary.AppendUvarint(dst, uint64(d.Milliseconds()))
	}
	for _, word := range p.RetryOn {
		dst = binary.AppendUvarint(dst, word)
	}
	return dst
}

func readPolicy(r *wire.Reader) *delivery.Policy {
	p := &delivery.Policy{MaxAttempts: r.Int(maxPolicyAttempts)}
	p.Backoff, p.Jitter, p.RespectRetryAfter = delivery.Backoff(r.Byte()), delivery.Jitter(r.Byte()), r.Bool()
	for _, d := range [...]*time.Duration{&p.BaseDelay, &p.MaxDelay, &p.Timeout} {
		*d = time.Duration(r.Int(maxPolicyMillis)) * time.Millisecond
	}
	for i := range p.RetryOn {
		p.RetryOn[i] = r.Uvarint()
	}
	if p.Backoff > delivery.Fixed || p.Jitter > delivery.NoJitter {
		r.Fail()
	}
	return p
}
