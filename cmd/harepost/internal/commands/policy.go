package commands

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/engine/delivery"
)

// PolicyCmd implements "harepost policy".
type PolicyCmd struct {
	Show  policyShowCmd  `cmd:"" help:"Show the retry policy of sends that set none of their own."`
	Set   policySetCmd   `cmd:"" help:"Change the given values for later sends. The others stay."`
	Clear policyClearCmd `cmd:"" help:"Return to the server's default."`
}

// policyFlags holds the flags of a retry policy. They have no defaults, because a value that a send
// states overrides the account's.
type policyFlags struct {
	MaxAttempts  int           `name:"max-attempts" placeholder:"N" help:"Maximum number of attempts, 1 to 25. A number counts exactly. Server's default: 25, but 5 that may have done the work. In a queue, with --on-failure skip and for a schedule: 5, and more while the receiver is unavailable. With --wait: 5."`
	Backoff      string        `name:"backoff" enum:",exponential,fixed" default:"" placeholder:"WORD" help:"Retry backoff: exponential or fixed. Server's default: exponential."`
	BaseDelay    time.Duration `name:"base-delay" placeholder:"DURATION" help:"First retry delay. Server's default: 1s."`
	MaxDelay     time.Duration `name:"max-delay" placeholder:"DURATION" help:"Longest retry delay. Server's default: 1h."`
	Jitter       string        `name:"jitter" enum:",full,none" default:"" placeholder:"WORD" help:"Randomization of retry delays: full or none. Server's default: full."`
	TryTimeout   time.Duration `name:"attempt-timeout" placeholder:"DURATION" help:"Timeout for each attempt, up to 30s or the server's --max-timeout; a schedule's own may be 15m. Default: 30s, and 15m once a 2xx streams. A new schedule gets 15m or its interval, unless the account's policy names a timeout."`
	NoRetryAfter bool          `name:"ignore-retry-after" xor:"retry-after" help:"Ignore the target's Retry-After header when scheduling retries."`
	RetryAfter   bool          `name:"respect-retry-after" xor:"retry-after" help:"Respect Retry-After, even if the account's policy ignores it."`
	RetryOn      []int         `name:"retry-on" xor:"retry-on" placeholder:"STATUS" help:"4xx statuses to retry besides 408 and 429, such as 409,423. They replace the account's."`
	NoRetryOn    bool          `name:"no-retry-on" xor:"retry-on" help:"Retry no 4xx besides 408 and 429, even if the account's policy does."`
}

// policy returns the values that were given, or nil if there are none.
func (f *policyFlags) policy() *client.Policy {
	p := client.Policy{
		MaxAttempts: f.MaxAttempts, Backoff: f.Backoff, Jitter: f.Jitter,
		BaseDelayMS: f.BaseDelay.Milliseconds(), MaxDelayMS: f.MaxDelay.Milliseconds(), TimeoutMS: f.TryTimeout.Milliseconds(),
	}
	if f.NoRetryAfter || f.RetryAfter {
		p.RespectRetryAfter = new(f.RetryAfter)
	}
	if len(f.RetryOn) > 0 || f.NoRetryOn {
		p.RetryOn = new(append([]int{}, f.RetryOn...))
	}
	if p == (client.Policy{}) {
		return nil
	}
	return &p
}

var policyRoute = remote.At("/v1/default-policy")

var policyView = view.View[client.DefaultPolicy]{
	Text:     printPolicy,
	Warnings: func(p client.DefaultPolicy) []string { return p.Warnings },
}

type policyShowCmd struct {
	remote.AccountFlags `embed:""`
}

// Run shows the policy.
func (c *policyShowCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return policyView.Show(sh, api, http.MethodGet, policyRoute, nil)
}

type policySetCmd struct {
	remote.AccountFlags `embed:""`
	policyFlags         `embed:""`
}

// Validate requires something to change.
func (c *policySetCmd) Validate() error {
	if c.policy() == nil {
		return errors.New("nothing to change: give a value, such as --max-attempts 15")
	}
	return nil
}

// Run changes the policy, and shows the result.
func (c *policySetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return policyView.Show(sh, api, http.MethodPatch, policyRoute, c.policy())
}

type policyClearCmd struct {
	remote.AccountFlags `embed:""`
}

// Run deletes the account's policy.
func (c *policyClearCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Line("Later sends use the server's default policy").Show(sh, api, http.MethodDelete, policyRoute, nil)
}

func printPolicy(sh *terminal.Shell, p client.DefaultPolicy) {
	paint := terminal.PainterFor(sh.Out)
	line := func(name string, value any) {
		fmt.Fprintf(sh.Out, "  %s %s\n", paint.Dim(fmt.Sprintf("%-16s", name)), terminal.Printable(fmt.Sprint(value)))
	}
	millis := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	fmt.Fprintln(sh.Out, paint.Bold("The "+terminal.Printable(p.Source)+"'s default policy"))
	if p.AttemptsSource == "server" {
		line("max attempts", fmt.Sprintf("%d, but %d that may have done the work", p.MaxAttempts, delivery.BriefAttempts))
		line("", fmt.Sprintf("in a queue, with on_failure skip and for a schedule: %d, and more while the receiver is unavailable", delivery.BriefAttempts))
	} else {
		line("max attempts", p.MaxAttempts)
	}
	line("backoff", p.Backoff)
	line("base delay", millis(p.BaseDelayMS))
	line("max delay", millis(p.MaxDelayMS))
	line("jitter", p.Jitter)
	if p.TimeoutSource == "server" {
		line("attempt timeout", fmt.Sprintf("%s, but longer once a 2xx streams, and for a schedule", millis(p.TimeoutMS)))
	} else {
		line("attempt timeout", millis(p.TimeoutMS))
	}
	if p.RespectRetryAfter != nil && !*p.RespectRetryAfter {
		line("retry after", "ignored")
	}
	if p.RetryOn != nil && len(*p.RetryOn) > 0 {
		line("retry on", strings.Trim(fmt.Sprint(*p.RetryOn), "[]"))
	}
}
