package transport

import (
	"bufio"
	"math"
	"time"
)

// A stream is the body of a job's 2xx that has no Content-Length. The job may print it while it
// works, and many frameworks end a job when the client disconnects. So a stream is read to its end,
// within the attempt's timeout. A stream that does not end properly fails its attempt.

const (
	// slowStream is the time after which Request.StreamTimer fires.
	slowStream = time.Second

	// maxStreamBytes leaves a stream unbounded but for its timeout. drain adds 1 to it.
	maxStreamBytes = math.MaxInt - 1
)

// isStream reports whether the body of the present response is a stream.
func (x *exchange) isStream(req *Request, res *Result) bool {
	return x.head.openEnded && res.Outcome == Delivered && req.Job
}

// readStream is readBody for a stream, whose head ended at now. It discards what the result does not keep.
func (x *exchange) readStream(c *conn, req *Request, res *Result, now, deadline time.Time) (whole bool) {
	if req.StreamTimer != nil {
		defer req.StreamTimer.Stop()
	}
	x.src.left, x.src.streamTimer = maxStreamBytes, req.StreamTimer
	x.body.endsWithConn = !x.head.chunked && c.http2 == nil
	if x.head.isCaptured() {
		whole = x.captureBody(req, res, now, deadline)
	} else {
		whole = x.keepBody(res, keptBytes(req, res), maxStreamBytes)
	}
	if x.bodyErr == nil { // the capture is full
		whole, _ = x.drain(res, 0, maxStreamBytes)
	}
	res.BodyDuration = time.Since(now)
	return whole
}

// streamFault returns why a stream was not read to its end.
func (x *exchange) streamFault(deadline time.Time) *fault {
	switch {
	case x.bodyErr == errChunk, x.bodyErr == bufio.ErrBufferFull:
		return faultChunk
	case isStreamError(x.bodyErr):
		return faultStreamAborted
	case time.Now().Before(deadline):
		return faultResetInStream
	}
	return faultTimeoutStream
}
