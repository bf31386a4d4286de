package main

type deadLettersCmd struct {
	List   deadLettersListCmd   `cmd:"" help:"List deliveries that ran out of attempts or were rejected, newest first."`
	Replay deadLettersReplayCmd `cmd:"" help:"Retry dead letters, each with a new budget of attempts."`
	Purge  deadLettersPurgeCmd  `cmd:"" help:"Delete dead letters permanently."`
}

type deadLettersListCmd struct {
	keyed  `embed:""`
	lister `embed:"" set:"statuses=dead_letter, rejected"`
}

// Run lists dead letters.
func (c *deadLettersListCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	return c.list(sh, c.connection, api, api.DeadLettersPage)
}

type deadLettersReplayCmd struct {
	keyed       `embed:""`
	filterFlags `embed:"" set:"statuses=dead_letter, rejected"`
	bulk        `embed:""`
	DryRun      bool `name:"dry-run" help:"Only count the matching deliveries."`
}

// Run replays the matching dead letters. With neither a filter nor --all it asks for confirmation,
// but only on a terminal: existing scripts rely on there being no prompt.
func (c *deadLettersReplayCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	meant := c.All || c.filterFlags != filterFlags{} || !isTerminal(sh.in) || !isTerminal(sh.err)
	return c.run(sh, c.connection, api, c.filterFlags, operation{
		verb: "replay", past: "replayed", consent: consent{Yes: meant, DryRun: c.DryRun}, call: api.StartReplay,
	})
}

type deadLettersPurgeCmd struct {
	keyed       `embed:""`
	filterFlags `embed:"" set:"statuses=dead_letter, rejected"`
	bulk        `embed:""`
	consent     `embed:""`
}

// Run purges the matching dead letters.
func (c *deadLettersPurgeCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	return c.run(sh, c.connection, api, c.filterFlags, operation{
		verb: "purge", past: "purged", consent: c.consent, call: api.Purge,
	})
}
