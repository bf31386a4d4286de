package server

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/targeturl"
)

type eventFlags struct {
	EventsURL          string        `name:"events-url" nodes:"secret" placeholder:"URL" help:"URL that receives operator events as signed webhooks. Needs no verified domain, and may be private. Without it, events are only logged."`
	EventsSecret       string        `name:"events-secret" nodes:"secret" placeholder:"SECRET" help:"Signing secret for events: whsec_ followed by 24 to 64 bytes in base64. Default: generated at the first start. Prefer the environment variable or --events-secret-file."`
	EventsSecretFile   string        `name:"events-secret-file" nodes:"own" placeholder:"FILE" type:"path" help:"File that contains the events secret."`
	EventsFailingAfter string        `name:"events-failing-after" nodes:"same" default:"1h,6h,24h" help:"Report a destination that has had no success for each of these durations. Unless this is set, a customer's endpoint is reported once, after an hour. 0s disables the event."`
	EventsLag          time.Duration `name:"events-lag" nodes:"same" default:"5m" help:"Report when a delivery that is ready to be attempted has waited this long. Above 5m, it also postpones the warning about a backlog at a configured limit. 0s disables the event."`
	EventsDeadLetters  int           `name:"events-dead-letters" nodes:"same" default:"100" help:"Report when dead letters and rejections of all accounts, except of customers' messages, exceed this number in an hour. 0 disables the event."`
	MetricsCustomers   bool          `name:"metrics-customers" nodes:"same" help:"Put the names of applications and the URLs of their endpoints into /metrics, for alerts. Like all names there, they need an operator token."`
}

// eventOptions validates and converts the event flags. The engine uses -1 for "disabled", because 0
// selects its default.
func (c *Cmd) eventOptions() (o engine.EventOptions, err error) {
	if o.Target, err = c.eventTarget(); err != nil {
		return o, err
	}
	if o.Secret, err = c.eventSecret(); err != nil {
		return o, err
	}
	if o.FailingAfter, err = c.eventTimes(); err != nil {
		return o, err
	}
	if !c.isSet("events-failing-after") {
		o.FailingAfter = nil // the engine's default, which differs for customers
	}
	if c.EventsLag < 0 || c.EventsDeadLetters < 0 {
		return o, fmt.Errorf("--events-lag and --events-dead-letters must not be negative (0 is never), not %s and %d", c.EventsLag, c.EventsDeadLetters)
	}
	if o.Lag = c.EventsLag; o.Lag == 0 {
		o.Lag = -1
	}
	if o.DeadLetters = c.EventsDeadLetters; o.DeadLetters == 0 {
		o.DeadLetters = -1
	}
	return o, nil
}

// eventTimes reads --events-failing-after.
func (c *Cmd) eventTimes() ([]time.Duration, error) {
	times := []time.Duration{}
	if c.EventsFailingAfter == "0s" || c.EventsFailingAfter == "0" {
		return times, nil
	}
	last := time.Duration(0)
	for text := range strings.SplitSeq(c.EventsFailingAfter, ",") {
		d, err := flagvalue.ParseDuration(strings.TrimSpace(text))
		if err != nil || d <= last {
			return nil, fmt.Errorf("--events-failing-after must be positive durations in ascending order, such as 1h,6h, or 0s to disable it; not %q", c.EventsFailingAfter)
		}
		times, last = append(times, d), d
	}
	return times, nil
}

func (c *Cmd) eventTarget() (*engine.Target, error) {
	if c.EventsURL == "" {
		return nil, nil
	}
	if strings.Contains(c.EventsURL, "#") {
		return nil, errors.New("--events-url has a fragment, which no request would carry: remove it, or write # as %23")
	}
	t, err := api.OperatorTarget(c.EventsURL, c.AllowHTTPTargets)
	if errors.Is(err, targeturl.ErrOnlyHTTPS) {
		return nil, fmt.Errorf("--events-url: %w: use https or a loopback address, or set --allow-http-targets, which lets every account use http", err)
	} else if err != nil {
		return nil, fmt.Errorf("--events-url: %w", err)
	}
	return &t, nil
}

func (c *Cmd) eventSecret() (string, error) {
	secret, flag := c.EventsSecret, "--events-secret"
	switch {
	case c.EventsURL == "" && (c.EventsSecret != "" || c.EventsSecretFile != ""):
		return "", errors.New("--events-secret and --events-secret-file require --events-url")
	case c.EventsSecret != "" && c.EventsSecretFile != "":
		return "", errors.New("--events-secret and --events-secret-file cannot be used together")
	case c.EventsSecretFile != "":
		var err error
		flag = "--events-secret-file"
		if secret, err = flagvalue.ReadToken(flag, c.EventsSecretFile); err != nil {
			return "", err
		}
	case c.EventsSecret == "":
		return "", nil
	}
	// X-Harepost-Signature is keyed with the whole text, so another spelling would be another key.
	secret = pasted.Unquote(secret)
	if err := engine.CheckSigningSecret(secret); err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	return secret, nil
}
