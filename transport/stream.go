package transport

import (
	"io"
	"time"
)

// A stream is the body of a job's 2xx that has no Content-Length. The job may print it while it
// works, and many frameworks end a job when the client disconnects. So a stream is read to its end,
// within the attempt's timeout. The status still decides the outcome.

const (
	maxStreamBytes     = 16 << 20
	maxStreamWireBytes = 2 * maxStreamBytes // with the framing of chunks
)

// The values of Result.Warning.
const (
	streamWasCut = "the response body was cut off, so the job may be unfinished: "

	warnStreamTimeout = streamWasCut + "the attempt's timeout passed; raise it, or let the receiver end its response"
	warnStreamTooLong = streamWasCut + "it has more than 16 MiB; let the job print less"
	warnStreamBroken  = streamWasCut + "the connection broke; check the receiver's log"
	warnStreamEvicted = streamWasCut + "too many slow jobs were running"
	warnStreamStopped = streamWasCut + "the server was stopped, or has transferred its leadership"
)

// isStream reports whether the body of the present response is a stream.
func (x *exchange) isStream(req *Request, res *Result) bool {
	return x.head.openEnded && res.Outcome == Delivered && req.profile().mayBeJob
}

// mayEndAtStop reports whether Interrupt.EndStream may end the present response. A captured stream
// is repeated instead, because its callback would report a part of the result as a success.
func (x *exchange) mayEndAtStop(req *Request, res *Result) bool {
	return x.isStream(req, res) && !x.head.isCaptured()
}

// readStream is readBody for a stream, whose head ended at now. It keeps only what req.Capture asks for.
func (x *exchange) readStream(req *Request, res *Result, now, deadline time.Time) (whole bool) {
	if x.head.isCaptured() {
		x.captureBody(req, res, now, deadline)
	}
	if x.bodyErr == nil {
		x.src.left = maxStreamWireBytes
		x.drain(res, 0, max(maxStreamBytes-x.bodyBytes, 0))
	}
	res.BodyDuration = time.Since(now)
	if x.bodyErr == io.EOF {
		return true
	}
	switch interruption := req.Interrupt.streamWarning(); {
	case interruption != "":
		res.Warning = interruption
	case x.bodyErr == nil, x.bodyErr == errResponseTooLong:
		res.Warning = warnStreamTooLong
	case now.Add(res.BodyDuration).Before(deadline):
		res.Warning = warnStreamBroken
	default:
		res.Warning = warnStreamTimeout
	}
	return false
}
