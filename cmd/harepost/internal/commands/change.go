package commands

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

type deliveriesRunCmd struct {
	pendingFlags `embed:""`
}

// Run makes the deliveries due.
func (c *deliveriesRunCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return c.apply(sh, api, api.RunNow, changeAll(api, "run", "run", client.Change{Delay: new(time.Duration)}))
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

	From      string `name:"from" placeholder:"PREFIX" help:"The origin or URL prefix that a receiver has left. Only deliveries to it are changed."`
	To        string `name:"to" placeholder:"PREFIX" help:"The origin or URL prefix that replaces --from. The rest of each URL stays."`
	NewTarget string `name:"new-target" placeholder:"URL" help:"Replace the whole target URL."`

	Headers       []string `name:"header" short:"H" sep:"none" placeholder:"NAME:VALUE" help:"Set a header; may be repeated. @FILE or - reads one header per line."`
	RemoveHeaders []string `name:"remove-header" placeholder:"NAME" help:"Remove a header; may be repeated."`

	policyFlags `embed:""`

	ExpiresAt    flagvalue.Moment `name:"expires-at" xor:"expiry" placeholder:"TIME" help:"Time at which an undelivered send becomes a dead letter. Same format as --not-before."`
	NeverExpires bool             `name:"never-expires" xor:"expiry" help:"Remove the time at which a send expires."`
}

// Validate requires something to change, and one form of a new target.
func (c *deliveriesChangeCmd) Validate() error {
	switch {
	case reflect.ValueOf(c.changeFlags).IsZero():
		return errors.New("nothing to change: give a value, such as --delay 1h, or --from OLD --to NEW")
	case (c.From == "") != (c.To == ""):
		return errors.New("--from and --to require each other; --new-target replaces a whole URL")
	case c.From != "" && c.NewTarget != "":
		return errors.New("--new-target cannot be combined with --from and --to")
	}
	return c.pendingFlags.Validate()
}

// Run changes the deliveries. Attempts in flight are not interrupted.
func (c *deliveriesChangeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	headers, err := flagvalue.ReadHeaders(sh, c.Headers)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	now := time.Now()
	change := client.Change{
		Delay: c.Delay, NotBefore: c.NotBefore.Ahead(now), Target: c.To + c.NewTarget, FromPrefix: c.From,
		Headers: headers, RemoveHeaders: c.RemoveHeaders, Delivery: c.policy(),
		ExpiresAt: c.ExpiresAt.Ahead(now), NeverExpires: c.NeverExpires, Replay: c.Replay,
	}
	one := func(ctx context.Context, id string) (client.Delivery, error) { return api.Change(ctx, id, change) }
	return c.apply(sh, api, one, changeAll(api, "change", "changed", change))
}
