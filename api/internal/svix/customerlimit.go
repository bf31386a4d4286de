package svix

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/cputime"
	"github.com/harepost/harepost/internal/quota"
)

// The limits on the number of requests of each application's tokens. An open portal makes about one
// read a second.
const (
	customerBurstWrites     = 300
	customerWritesPerSecond = 1
	customerBurstReads      = 1000
	customerReadsPerSecond  = 50
)

// A request's work is its handler's processor time, and an estimate of the rest: reading and
// authenticating it, and copying, writing and collecting its bytes.
const (
	requestWork  = 200 * time.Microsecond
	kibibyteWork = time.Millisecond / 64
)

// refusalWork is the penalty for a request beyond a count. It slows a client that ignores 429 to a
// few requests a second.
const refusalWork = 10 * time.Millisecond

// maxDebtSeconds bounds the time to pay a debt, so that one stalled request locks no customer out.
const maxDebtSeconds = 60

// maxForwarded bounds the customers' requests that a follower forwards concurrently. It is half of
// the follower's connections to the leader, where such a request may wait.
const maxForwarded = 128

// A WorkLimit limits the work that each application's tokens cause on a node.
type WorkLimit struct {
	Burst, PerSecond time.Duration
	Wait             time.Duration // how long a request waits for its turn
}

// DefaultWorkLimit gives an application 3 % of a processor.
var DefaultWorkLimit = WorkLimit{Burst: 300 * time.Millisecond, PerSecond: 30 * time.Millisecond, Wait: 5 * time.Second}

// customerLimits keeps the requests of applications' tokens from slowing down other requests.
//
// A request's work is known only afterwards, so an application can go into debt. Its next request
// then waits until the debt is paid. Waiting costs nothing, slows down a client that ignores
// refusals, and lets a script that sends one request at a time finish without any.
//
// The work is the processor time of the handler; see package cputime. No estimate knows what a
// filter or a count will read, and elapsed time would charge customers for the server's load. Where
// that time cannot be measured, as on Windows, a read is charged its elapsed time.
type customerLimits struct {
	reads, writes countLimit

	limit            WorkLimit
	work             *rest.AppLimiter // in nanoseconds, by the system's clock
	measure          func(func()) (time.Duration, bool)
	turns            turns
	delayed, refused *metrics.Counter

	// busyReads is shared by the applications that have used a tenth of their burst. Many of them
	// together thus leave most processors alone, and do not queue ahead of an ordinary portal.
	busyReads slots
	forwarded slots
}

func newCustomerLimits(limit WorkLimit, set *metrics.Set) *customerLimits {
	return &customerLimits{
		reads:     newCountLimit(set, "reads", customerBurstReads, customerReadsPerSecond),
		writes:    newCountLimit(set, "changes", customerBurstWrites, customerWritesPerSecond),
		limit:     limit,
		work:      rest.NewAppLimiter(quota.Rate{Burst: int64(limit.Burst), Units: int64(limit.PerSecond), Interval: time.Second}),
		measure:   cputime.Measure,
		delayed:   set.NewCounter("harepost_api_customer_requests_delayed_total"),
		refused:   conns.CustomerRefusals(set, "work"),
		busyReads: make(slots, max(runtime.GOMAXPROCS(0)/4, 1)),
		forwarded: make(slots, maxForwarded),
	}
}

// A countLimit limits the number of one kind of request for each application.
type countLimit struct {
	limiter *rest.AppLimiter
	message string
	refused *metrics.Counter
}

func newCountLimit(set *metrics.Set, requests string, burst, perSecond int64) countLimit {
	return countLimit{
		limiter: rest.NewAppLimiter(quota.Rate{Burst: burst, Units: perSecond, Interval: time.Second}),
		message: fmt.Sprintf("an application's tokens may make %d %s in a row, and then %d a second", burst, requests, perSecond),
		refused: conns.CustomerRefusals(set, requests),
	}
}

func isRead(c *web.Call) bool {
	return c.Route.Method == fasthttp.MethodGet || c.Route.Flags&web.DryRun != 0 && c.AsksDryRun()
}

// isCommit reports whether a call confirms a page. It is as frequent as a poll, and stores nothing new.
func isCommit(c *web.Call) bool { return strings.HasSuffix(c.Route.Path, "/commit") }

// count counts an authorized request of an application's token, or refuses it.
func (l *customerLimits) count(c *rest.Call) error {
	limit := &l.writes
	if isRead(c.Call) || isCommit(c.Call) {
		limit = &l.reads
	}
	wait := limit.limiter.Take(rest.AppKey{Account: c.Account, App: c.OwnApp.ID}, 1, c.Now)
	if wait == 0 {
		return nil
	}
	limit.refused.Inc()
	l.charge(rest.AppKey{Account: c.Account, App: c.OwnApp.ID}, refusalWork)
	return &problem.Problem{Status: fasthttp.StatusTooManyRequests, Message: limit.message, RetryAfter: wait}
}

// admit implements web.Dialect.Admit. It waits for a customer's turn.
func (l *customerLimits) admit(c *web.Call) (finish func(), err error) {
	// An account's messages are not authenticated twice. A customer gets only a 403 from such a route.
	if c.Route.Access == web.Public || c.Route.Access&rest.Organization != 0 && (c.Conn == nil || c.Conn.HasAccount()) {
		return nil, nil
	}
	payer := c.Identify()
	if !payer.IsCustomer() {
		return nil, nil
	}
	app := rest.AppKey{Account: payer.Account, App: payer.App}
	ctx, endWait := c.Conn.BeginWait(l.limit.Wait)
	leave, ok := l.enter(ctx, app, isRead(c), c.IsFollower())
	if connected := endWait(); !ok || !connected {
		leave()
		return nil, l.refuse(app)
	}
	return func() {
		size := len(c.HTTP.Request.Body()) + len(c.HTTP.Response.Body())
		l.charge(app, requestWork+time.Duration(size>>10)*kibibyteWork)
		leave()
	}, nil
}

// enter waits until app has a turn and no debt, and reports false if ctx ends first. The caller must
// call leave in either case.
func (l *customerLimits) enter(ctx context.Context, app rest.AppKey, read, forward bool) (leave func(), ok bool) {
	endTurn, ok := l.turns.take(ctx, app, read)
	if !ok {
		return endTurn, false
	}
	if debt := l.work.Wait(app, 0, time.Now()); debt > 0 {
		l.delayed.Inc()
		select {
		case <-time.After(debt):
		case <-ctx.Done():
			return endTurn, false
		}
	}
	if !forward || !l.forwarded.take(ctx) {
		return endTurn, !forward
	}
	return func() { l.forwarded.release(); endTurn() }, true
}

// run calls the handler of a customer's request, and charges its processor time.
func (l *customerLimits) run(c *rest.Call, handle func() error) (err error) {
	app, read := rest.AppKey{Account: c.Account, App: c.OwnApp.ID}, isRead(c.Call)
	// A change takes no slot, because it mostly waits for the log or for DNS.
	if read && l.work.Balance(app, time.Now()) < int64(l.limit.Burst-l.limit.Burst/10) {
		ctx, endWait := c.Conn.BeginWait(l.limit.Wait)
		ok := l.busyReads.take(ctx)
		if ok {
			defer l.busyReads.release()
		}
		if connected := endWait(); !ok || !connected {
			return l.refuse(app)
		}
	}
	began := time.Now()
	used, measured := l.measure(func() { err = handle() })
	if !measured && read {
		used = time.Since(began)
	}
	l.charge(app, used)
	return err
}

// charge counts work, up to the maximum debt.
func (l *customerLimits) charge(app rest.AppKey, work time.Duration) {
	now := time.Now()
	credit := l.work.Balance(app, now) + maxDebtSeconds*int64(l.limit.PerSecond)
	l.work.Charge(app, min(int64(work), credit), now)
}

// refuse counts a request that has waited in vain, and returns its error.
func (l *customerLimits) refuse(app rest.AppKey) error {
	l.refused.Inc()
	return &problem.Problem{
		Status: fasthttp.StatusTooManyRequests,
		Message: fmt.Sprintf("an application's tokens may cause %s of work in a row, and then %s a second, and this request waited %s for its turn",
			l.limit.Burst, l.limit.PerSecond, l.limit.Wait),
		Detail:     "send one request at a time, or ask for less, such as with with_content=false",
		RetryAfter: min(max(l.work.Wait(app, 0, time.Now()), time.Second), maxDebtSeconds*time.Second),
	}
}
