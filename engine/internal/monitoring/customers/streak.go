package customers

import (
	"cmp"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/transport"
)

// An endpoint that fails some of its messages is down when one of these is reached.
const (
	maxChance      = 0.01      // that so many messages fail in a row, at its earlier share of failures
	maxFailedInRow = 10        // messages
	maxFailingTime = time.Hour // which is when the first operator event reports it by default
)

// isDown reports whether a streak shows that the endpoint fails whatever the message.
//
// After an hour without failures, the first one suffices. The retries of messages that were failing
// while others succeeded prove little, and nothing if the receiver's own code refuses them.
func isDown(s *state.AttemptStreak) bool {
	if len(s.Failures) == 0 {
		return false
	}
	last := &s.Failures[0]
	if s.LastSuccess.IsZero() || isUnreachable(last) {
		return true
	}
	fresh, all := make(map[delivery.ID]struct{}), make(map[delivery.ID]struct{})
	for _, f := range s.Failures {
		if !f.Repeated {
			fresh[f.Message] = struct{}{}
			if last.At.Sub(f.At) >= maxFailingTime {
				return true
			}
		}
		if isRefusal := f.HTTPStatus == http.StatusInternalServerError || f.HTTPStatus/100 == 4; !f.Repeated || !isRefusal {
			all[f.Message] = struct{}{}
		}
	}
	share := float64(s.FailedBefore) / float64(s.FailedBefore+s.SucceededBefore)
	return len(all) >= maxFailedInRow || math.Pow(share, float64(len(fresh))) <= maxChance
}

// isUnreachable reports whether a request has failed before the receiver could see its message.
func isUnreachable(f *state.AttemptFailure) bool {
	switch code, _, _ := strings.Cut(f.Error, ":"); transport.Code(code) {
	case transport.CodeDNSFailure, transport.CodeConnectionRefused, transport.CodeTLSFailure, transport.CodeAddressBlocked:
		return true
	}
	return false
}

// causeOf describes a failure. The errors of messages are written for customers, so they reveal
// nothing of the server's network.
func causeOf(f *state.AttemptFailure) *fanout.FailedRequest {
	code, text, _ := strings.Cut(cmp.Or(f.Error, string(transport.CodeHTTPStatus)+": "+strconv.Itoa(f.HTTPStatus)), ": ")
	return &fanout.FailedRequest{
		Code: code, Text: text, HTTPStatus: f.HTTPStatus, At: f.At,
		Attempt: fanout.AttemptPrefix.Format(f.ID), Message: fanout.MessagePrefix.Format(fanout.IDOf(f.Message)),
	}
}
