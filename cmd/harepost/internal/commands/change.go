package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

type deliveriesRunCmd struct {
	pendingFlags `embed:""`
	KeepRetries  bool `name:"keep-retries" help:"Make an additional attempt. If it fails, the planned retries keep their number and their times."`
}

// Run makes the deliveries due.
func (c *deliveriesRunCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	one, change := api.RunNow, client.Change{Delay: new(time.Duration), KeepRetries: c.KeepRetries}
	if c.KeepRetries {
		one = func(ctx context.Context, id string) (client.Delivery, error) { return api.Change(ctx, id, change) }
	} else if !api.JSON {
		fmt.Fprintln(sh.Err, "An attempt that fails uses up a planned retry. To try a repair without that, add --keep-retries.")
	}
	return c.apply(sh, api, one, changeAll(api, "run", "run", change))
}

// changeAll returns the bulk operation for a change.
func changeAll(api *remote.Session, verb, past string, change client.Change) operation {
	return operation{verb: verb, past: past, call: func(ctx context.Context, b client.Bulk) (client.Job, error) {
		return api.ChangeAll(ctx, b, change)
	}}
}

type deliveriesChangeCmd struct {
	pendingFlags `embed:""`
	changeFlags  `embed:""`
	Replay       bool `name:"replay" help:"Also change dead letters, and replay them."`
}

// changeFlags holds the new values of a delivery.
type changeFlags struct {
	Delay     *time.Duration   `name:"delay" placeholder:"DURATION" help:"Make the next attempt after this delay; 0 for now."`
	NotBefore flagvalue.Moment `name:"not-before" placeholder:"TIME" help:"Make the next attempt at this time: 2026-06-10T14:30:00Z, 2026-06-10, or 90m for 90 minutes from now."`

	requestFlags `embed:""`

	ExpiresAt    flagvalue.Moment `name:"expires-at" xor:"expiry" placeholder:"TIME" help:"Time at which an undelivered send becomes a dead letter. Same format as --not-before."`
	NeverExpires bool             `name:"never-expires" xor:"expiry" help:"Remove the time at which a send expires."`
}

// requestFlags holds the new target, headers and policy of a delivery, or of a schedule's send.
type requestFlags struct {
	From      string `name:"from" placeholder:"PREFIX" help:"The origin or URL prefix that a receiver has left. Only sends to it are changed."`
	To        string `name:"to" placeholder:"PREFIX" help:"The origin or URL prefix that replaces --from, also in callbacks. The rest of each URL stays."`
	NewTarget string `name:"new-target" placeholder:"URL" help:"Replace the whole target URL."`

	Headers       []string `name:"header" short:"H" sep:"none" placeholder:"NAME:VALUE" help:"Set a header; may be repeated. @FILE or - reads one header per line."`
	RemoveHeaders []string `name:"remove-header" placeholder:"NAME" help:"Remove a header; may be repeated."`

	policyFlags `embed:""`
}

// check requires at most one form of a new target.
func (f *requestFlags) check() error {
	switch {
	case (f.From == "") != (f.To == ""):
		return errors.New("--from and --to require each other; --new-target replaces a whole URL")
	case f.From != "" && f.NewTarget != "":
		return errors.New("--new-target cannot be combined with --from and --to")
	}
	return nil
}

func (f *requestFlags) build(sh *terminal.Shell) (client.Change, error) {
	headers, err := flagvalue.ReadHeaders(sh, f.Headers)
	if err != nil {
		return client.Change{}, exit.With(exit.Usage, err)
	}
	return client.Change{Target: f.To + f.NewTarget, FromPrefix: f.From, Headers: headers, RemoveHeaders: f.RemoveHeaders, Delivery: f.policy()}, nil
}

// Validate requires something to change, and one form of a new target.
func (c *deliveriesChangeCmd) Validate() error {
	if reflect.ValueOf(c.changeFlags).IsZero() {
		return errors.New("nothing to change: give a value, such as --delay 1h, or --from OLD --to NEW")
	}
	return cmp.Or(c.requestFlags.check(), c.pendingFlags.Validate())
}

// Run changes the deliveries. Attempts in flight are not interrupted.
func (c *deliveriesChangeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	change, err := c.requestFlags.build(sh)
	if err != nil {
		return err
	}
	now := time.Now()
	change.Delay, change.NotBefore = c.Delay, c.NotBefore.Ahead(now)
	change.ExpiresAt, change.NeverExpires, change.Replay = c.ExpiresAt.Ahead(now), c.NeverExpires, c.Replay
	if postpones := change.NotBefore.After(now) || c.Delay != nil && *c.Delay > 0; postpones && c.Rate > 0 {
		view.Warn(sh, "--rate does not apply to a time in the future: the change must reach each delivery before its old time")
		c.Rate = 0
	}
	one := func(ctx context.Context, id string) (client.Delivery, error) { return api.Change(ctx, id, change) }
	return c.apply(sh, api, one, changeAll(api, "change", "changed", change))
}
