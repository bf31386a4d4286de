package delivery

import (
	"encoding/binary"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A Callback describes the deliveries that report the attempts of a send. Copies of a send or a
// record share it, so it must not be modified.
type Callback struct {
	Target     Target
	Method     string
	Headers    []Header // encrypted like the headers of the send
	Policy     Policy
	RetryDelay string        // see Params
	Delay      time.Duration // from the end of the reported attempt, in whole milliseconds

	// EachAttempt also reports the attempts that are retried. A failure callback ignores it.
	EachAttempt bool
}

// withHeaders returns a copy of c that has other headers, or nil if c is nil.
func (c *Callback) withHeaders(headers []Header) *Callback {
	if c == nil {
		return nil
	}
	changed := *c
	changed.Headers = headers
	return &changed
}

// headers returns the headers of c, which may be nil.
func (c *Callback) headers() []Header {
	if c == nil {
		return nil
	}
	return c.Headers
}

// HasCallbacks reports whether the record has a callback or a failure callback.
func (r *Record) HasCallbacks() bool { return r.Callback != nil || r.FailureCallback != nil }

// DropCallbackHeaders removes the headers from the callbacks of d.
func (d *Delivery) DropCallbackHeaders() {
	d.Callback, d.FailureCallback = d.Callback.withHeaders(nil), d.FailureCallback.withHeaders(nil)
}

// The flags of a callback.
const (
	callbackPresent = 1 << iota
	callbackEachAttempt
	callbackRespectRetryAfter
	callbackFixed
	callbackNoJitter
	callbackUnnamedAttempts // these two need protocol.Release0_12
	callbackUnnamedTimeout
	callbackFlagsEnd
)

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

func appendCallback(dst []byte, c *Callback) []byte {
	if c == nil {
		return append(dst, 0)
	}
	p := &c.Policy
	dst = append(dst, callbackPresent|flagIf(c.EachAttempt, callbackEachAttempt)|flagIf(p.RespectRetryAfter, callbackRespectRetryAfter)|
		flagIf(p.Backoff == Fixed, callbackFixed)|flagIf(p.Jitter == NoJitter, callbackNoJitter)|p.unnamedFlags(callbackUnnamedAttempts, callbackUnnamedTimeout))
	dst = appendTarget(wire.AppendString(dst, c.Method), &c.Target)
	dst = appendClientErrors(appendPolicyNumbers(appendHeaders(dst, c.Headers), p), p.RetryOn)
	return binary.AppendUvarint(wire.AppendString(dst, c.RetryDelay), uint64(c.Delay.Milliseconds()))
}

func readCallback(r *wire.Reader) *Callback {
	flags := r.Byte()
	if flags == 0 {
		return nil
	}
	if flags&callbackPresent == 0 || flags >= callbackFlagsEnd {
		r.Fail()
	}
	c := &Callback{EachAttempt: flags&callbackEachAttempt != 0, Method: r.String()}
	p := &c.Policy
	p.RespectRetryAfter = flags&callbackRespectRetryAfter != 0
	p.Unnamed = unnamedOf(flags, callbackUnnamedAttempts, callbackUnnamedTimeout)
	if flags&callbackFixed != 0 {
		p.Backoff = Fixed
	}
	if flags&callbackNoJitter != 0 {
		p.Jitter = NoJitter
	}
	readTarget(r, &c.Target)
	c.Headers = readHeaders(r, nil)
	readPolicyNumbers(r, p)
	p.RetryOn, c.RetryDelay, c.Delay = readClientErrors(r), r.String(), readMillis(r)
	return c
}
