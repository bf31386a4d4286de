package svix

import (
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/internal/quota"
)

// The limits on the requests of each application's tokens. All customers share one disk and one
// server. A change can leave data behind: a stored response, a deleted endpoint, an operational
// webhook. A read takes up to about 10 ms of CPU, and an open portal makes about one a second.
const (
	customerBurstWrites     = 300
	customerWritesPerSecond = 1
	customerBurstReads      = 1000
	customerReadsPerSecond  = 50
)

// A customerLimit limits one kind of request for the tokens of each application.
type customerLimit struct {
	limiter *rest.AppLimiter
	refusal error
}

func newCustomerLimit(requests string, burst, perSecond int) customerLimit {
	return customerLimit{
		limiter: rest.NewAppLimiter(quota.Rate{Burst: int64(burst), Units: int64(perSecond), Interval: time.Second}),
		refusal: &problem.Problem{
			Status:     fasthttp.StatusTooManyRequests,
			Message:    fmt.Sprintf("an application's tokens may make %d %s in a row, and then %d a second", burst, requests, perSecond),
			RetryAfter: time.Second,
		},
	}
}

// limitCustomer counts a request of an application's token, or refuses it.
func (a *API) limitCustomer(c *rest.Call) error {
	limit := a.writes
	if c.Route.Method == fasthttp.MethodGet {
		limit = a.reads
	}
	if limit.limiter.Take(rest.AppKey{Account: c.Account, App: c.OwnApp.ID}, 1, c.Now) > 0 {
		return limit.refusal
	}
	return nil
}
