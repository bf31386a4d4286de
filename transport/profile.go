package transport

import (
	"time"

	"github.com/harepost/harepost/internal/weburl"
)

// A profile is the rules for one kind of request: a send, a message, or a QStash message.
type profile struct {
	userAgent string // empty: the transport's

	// sign appends the headers that identify and sign the request.
	sign func(b []byte, req *Request, s *signers, now time.Time) []byte

	// withholds reports whether a header of the Request is left out, because the profile sets it.
	withholds func(req *Request, name string) bool

	// obey applies the receiver's own instructions to the result of a response.
	obey func(head *responseHead, res *Result, now time.Time)

	neverRejects  bool // as Request.NeverReject
	resendsAlways bool // also if the connection was new or was refused, as in Svix
	keepsSuccess  bool // the result has the body of any response, up to maxMessageKeptBytes
}

var (
	sendProfile = profile{
		sign: func(b []byte, req *Request, s *signers, now time.Time) []byte {
			if len(req.Secrets) == 0 {
				return b
			}
			return s.appendHeaders(b, req.Secrets, req.DeliveryID, bodyOf(req), now)
		},
		withholds: func(req *Request, name string) bool { // a sender may sign for itself
			return len(req.Secrets) > 0 && weburl.IsSignatureHeader(name)
		},
		obey: func(*responseHead, *Result, time.Time) {},
	}
	messageProfile = profile{
		sign: func(b []byte, req *Request, _ *signers, now time.Time) []byte {
			return appendMessageSignatures(b, req.Secrets, req.EndpointID, req.MessageID, bodyOf(req), now)
		},
		withholds: func(_ *Request, name string) bool {
			return hasPrefixFold(name, "Svix-") || weburl.IsSignatureHeader(name)
		},
		obey:         obeyEndpoint,
		neverRejects: true, resendsAlways: true, keepsSuccess: true,
	}
	qstashProfile = profile{
		userAgent: qstashAgent,
		sign: func(b []byte, req *Request, _ *signers, now time.Time) []byte {
			return appendQStashHeaders(b, req, bodyOf(req), now)
		},
		withholds: func(_ *Request, name string) bool { return isQStashHeader(name) },
		obey: func(_ *responseHead, res *Result, now time.Time) {
			if res.Outcome != Delivered {
				obeyQStash(res, now)
			}
		},
		neverRejects: true,
	}
)

// profile maps the request's fields to its rules.
func (r *Request) profile() *profile {
	switch {
	case r.MessageID != "":
		return &messageProfile
	case r.QStash.Enabled:
		return &qstashProfile
	}
	return &sendProfile
}
