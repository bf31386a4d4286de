package events

import (
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/quota"
)

// The events about accounts that are reported in a minute. The others are only counted. Those about
// customers have shares of their own, so that they cannot use up the company's.
const (
	appEventsPerMinute     = 10
	accountEventsPerMinute = 60
	serverEventsPerMinute  = 600
)

// A source has a share. The fields that do not apply to its kind of share are zero.
type source struct {
	account account.ID
	app     fanout.ID
}

// shares limits the events of each application, each account and the server.
type shares struct{ apps, accounts, server *quota.Limiter[source] }

func newShares() shares {
	perMinute := func(n int64) *quota.Limiter[source] {
		return quota.New[source](quota.Rate{Burst: n, Units: n, Interval: time.Minute})
	}
	return shares{perMinute(appEventsPerMinute), perMinute(accountEventsPerMinute), perMinute(serverEventsPerMinute)}
}

// take counts an event of an account, unless that would exceed a share. over is the application
// whose own share is spent, or zero. Deleted endpoints have no application, and one share together.
func (s *shares) take(a account.ID, about subject, now time.Time) (ok bool, over fanout.ID) {
	if s.server.Wait(source{}, 1, now) > 0 || s.accounts.Wait(source{account: a}, 1, now) > 0 {
		return false, fanout.ID{}
	}
	if about.isEndpoint && s.apps.Take(source{a, about.app}, 1, now) > 0 {
		return false, about.app
	}
	s.accounts.Charge(source{account: a}, 1, now)
	s.server.Charge(source{}, 1, now)
	return true, fanout.ID{}
}
