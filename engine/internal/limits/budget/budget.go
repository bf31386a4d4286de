package budget

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/internal/quota"
)

// Period is the time in which an empty budget refills. Within the default retention of messages, a
// customer can thus spend it four times.
const Period = 30 * 24 * time.Hour

// TrialInterval is how often an application's tasks get one attempt beyond its budget. It shows
// whether the receiver works again.
const TrialInterval = 5 * time.Minute

// The default size is maxDefaultBytes, or 1/dataPart of the data limit if that is less.
const (
	maxDefaultBytes = 256 << 20
	dataPart        = 32
)

// DefaultBytes returns the size of a budget that suits a data limit, which is 0 for none.
func DefaultBytes(maxDataBytes int64) int64 {
	if maxDataBytes <= 0 {
		return maxDefaultBytes
	}
	return min(maxDataBytes/dataPart, maxDefaultBytes)
}

// The prices, in bytes on disk.
const (
	// ChangeBytes is the minimum price of a request that stores something.
	ChangeBytes = 128

	// attemptBytes covers an attempt in the history, the indexes and the delivery's row, with a URL of
	// usualURLBytes and the start of its response.
	attemptBytes  = 1 << 10
	usualURLBytes = 256

	// tagIndexBytes covers the entries that an attempt adds to the lists of a tag.
	tagIndexBytes = 128
)

// AttemptBytes returns the price of an attempt at an endpoint.
func AttemptBytes(ep *fanout.Endpoint) int64 {
	return attemptBytes + 2*int64(max(len(ep.Target.URL)-usualURLBytes, 0))
}

// TagBytes returns what the tags of its message add to the price of an attempt.
func TagBytes(tags []string) (bytes int64) {
	for _, tag := range tags {
		bytes += tagIndexBytes + int64(len(tag))
	}
	return bytes
}

// A Payer is the application whose customer has caused some work. Its App is zero for the company.
type Payer struct {
	Account account.ID
	App     fanout.ID
}

// IsCustomer reports whether the work is charged.
func (p Payer) IsCustomer() bool { return !p.App.IsZero() }

type customerKey struct{}

// WithCustomer returns a context whose work is charged to an application.
func WithCustomer(ctx context.Context, app fanout.ID) context.Context {
	return context.WithValue(ctx, customerKey{}, app)
}

// PayerOf returns the payer of a request to an account.
func PayerOf(ctx context.Context, a account.ID) Payer {
	app, _ := ctx.Value(customerKey{}).(fanout.ID)
	return Payer{a, app}
}

// An Error reports that a customer's request exceeds the budget. Nothing was changed.
type Error struct {
	LimitBytes int64
	RetryAfter time.Duration
}

func (e *Error) Error() string {
	return fmt.Sprintf("an application's tokens may store %d bytes with changes, resends and test events, refilled over %d days: retry in %s, or ask the sender of the webhooks to do it",
		e.LimitBytes, Period/(24*time.Hour), (e.RetryAfter + time.Second - 1).Truncate(time.Second))
}

// logInterval is the time between two log lines about one part of an application's budget.
const logInterval = time.Hour

// A part is one of the three parts of all budgets.
type part struct {
	*quota.Limiter[Payer]
	name   meter.BudgetPart
	bytes  int64
	logged *quota.Limiter[Payer]
}

func newPart(name meter.BudgetPart, bytes int64) part {
	bytes = max(bytes, attemptBytes)
	return part{
		Limiter: quota.New[Payer](quota.Rate{Burst: bytes, Units: bytes, Interval: Period}), name: name, bytes: bytes,
		logged: quota.New[Payer](quota.Rate{Burst: 1, Units: 1, Interval: logInterval}),
	}
}

// A Ledger keeps the budgets of all applications. It is safe for concurrent use.
type Ledger struct {
	core                       *core.Core
	requests, tasks, responses part
	trials, responsePace       *quota.Limiter[Payer]
	wake                       func()
}

// New returns a Ledger with budgets of the given size. wake is called when a waiting task may
// continue, and must not block.
func New(c *core.Core, bytes int64, wake func()) *Ledger {
	return &Ledger{
		core: c, wake: wake,
		requests:     newPart(meter.BudgetRequests, bytes/4),
		tasks:        newPart(meter.BudgetTasks, bytes/2),
		responses:    newPart(meter.BudgetResponses, bytes/4),
		trials:       quota.New[Payer](quota.Rate{Burst: attemptBytes, Units: attemptBytes, Interval: TrialInterval}),
		responsePace: quota.New[Payer](responsePace),
	}
}

// report counts a refusal, a delay or a cut response, and logs some of them.
func (l *Ledger) report(pt *part, p Payer, now time.Time) {
	l.core.Metrics.CountOverBudget(pt.name)
	if pt.logged.Take(p, 1, now) == 0 {
		l.core.Logger.Warn("a customer has spent a part of its budget; --portal-budget-bytes sets the size", "account", p.Account,
			"application", fanout.AppPrefix.Format(p.App), "part", pt.name.String(), "part_bytes", pt.bytes)
	}
}

// Pay calls commit if p can pay for a request, and returns an [*Error] otherwise. A commit that has
// certainly failed costs nothing.
func (l *Ledger) Pay(p Payer, bytes int64, commit func() error) error {
	if !p.IsCustomer() {
		return commit()
	}
	now := l.core.Now()
	if wait := l.requests.Take(p, bytes, now); wait > 0 {
		l.report(&l.requests, p, now)
		return &Error{l.requests.bytes, wait}
	}
	err := commit()
	if err != nil && !errors.Is(err, core.ErrUnknown) {
		l.Charge(p, -bytes)
	}
	return err
}

// Charge adds to the price of a request that Pay has let through, even if that leaves a debt.
func (l *Ledger) Charge(p Payer, bytes int64) {
	if p.IsCustomer() {
		l.requests.Charge(p, bytes, l.core.Now())
	}
}

// reservePart is the fraction of the part for tasks that a failing endpoint cannot spend. Once the
// endpoint works again, the reserve and its refunds let a task run at full speed.
const reservePart = 16

func (l *Ledger) reserveFrom(ep *fanout.Endpoint) int64 {
	if ep.FailingSince.IsZero() {
		return 0
	}
	return l.tasks.bytes / reservePart
}

// TaskWait returns how long a task must wait for its next attempt.
func (l *Ledger) TaskWait(p Payer, ep *fanout.Endpoint) time.Duration {
	if !p.IsCustomer() {
		return 0
	}
	now, price := l.core.Now(), AttemptBytes(ep)
	return min(l.tasks.Wait(p, price+l.reserveFrom(ep), now), l.trials.Wait(p, price, now))
}

// AllowAttempts returns how many of the wanted attempts a task may make, or 0 and how long to wait.
func (l *Ledger) AllowAttempts(p Payer, ep *fanout.Endpoint, wanted int) (int, time.Duration) {
	if !p.IsCustomer() {
		return wanted, 0
	}
	now := l.core.Now()
	if wait := l.TaskWait(p, ep); wait > 0 {
		l.report(&l.tasks, p, now)
		return 0, wait
	}
	available := l.tasks.Balance(p, now) - l.reserveFrom(ep)
	return int(min(max(available/AttemptBytes(ep), 1), int64(wanted))), 0
}

// ChargeAttempts charges n attempts of a task. A negative n returns those that were not queued.
func (l *Ledger) ChargeAttempts(p Payer, ep *fanout.Endpoint, n int) {
	if !p.IsCustomer() {
		return
	}
	now, price := l.core.Now(), AttemptBytes(ep)
	if n > 0 && l.trials.Take(p, price, now) == 0 {
		n--
	}
	l.tasks.Charge(p, int64(n)*price, now)
}

// ChargeTask adds to the price of a task's attempts, even if that leaves a debt.
func (l *Ledger) ChargeTask(p Payer, bytes int64) {
	if p.IsCustomer() {
		l.tasks.Charge(p, bytes, l.core.Now())
	}
}

// RefundAttempt returns the price of an attempt with which a message has first arrived.
func (l *Ledger) RefundAttempt(p Payer, tags []string) {
	l.tasks.Charge(p, -attemptBytes-TagBytes(tags), l.core.Now())
	l.wake()
}

// EndpointRecovered tells the waiting tasks that an endpoint may use the reserve again.
func (l *Ledger) EndpointRecovered() { l.wake() }

// responsePace bounds how fast long responses are stored. If the whole part could be spent in
// seconds, its flushes and compactions would delay the log.
var responsePace = quota.Rate{Burst: 2 << 20, Units: 64 << 10, Interval: time.Second}

// PayResponse reports whether p has paid for storing more than the start of a response.
func (l *Ledger) PayResponse(p Payer, bytes int64, now time.Time) bool {
	if l.responsePace.Take(p, bytes, now) == 0 && l.responses.Take(p, bytes, now) == 0 {
		return true
	}
	l.report(&l.responses, p, now)
	return false
}
