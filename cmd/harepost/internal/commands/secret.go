package commands

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// SecretCmd implements "harepost secret".
type SecretCmd struct {
	Show   secretShowCmd   `cmd:"" help:"Show the account's signing secret."`
	Rotate secretRotateCmd `cmd:"" help:"Generate a new signing secret. Both secrets sign deliveries during the overlap."`
	Set    secretSetCmd    `cmd:"" help:"Rotate to a secret of your own, such as that of another server."`
}

type secretShowCmd struct {
	remote.AccountFlags `embed:""`
}

// Run prints only the secret, so that scripts can capture it.
func (c *secretShowCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	secret, err := api.SigningSecret(sh.Ctx)
	if err != nil {
		return c.Explain(err)
	}
	return api.Printf(sh.Out, "%s\n", secret)
}

type secretRotateCmd struct {
	remote.AccountFlags `embed:""`
	Overlap             time.Duration `name:"overlap" default:"24h" help:"How long the old secret keeps signing, in whole seconds. Use 0s if it has leaked."`
}

// Validate rejects an overlap that is negative or would be rounded.
func (c *secretRotateCmd) Validate() error {
	return flagvalue.CheckOverlap(c.Overlap)
}

// Run rotates the secret.
func (c *secretRotateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	r, err := api.RotateSigningSecret(sh.Ctx, c.Overlap)
	if err != nil {
		return c.Explain(err)
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, api.Raw())
	}
	fmt.Fprintln(sh.Out, r.SigningSecret)
	fmt.Fprintf(sh.Err, "Earlier secrets sign until %s. Update your receivers before then.\n", terminal.MomentText(&r.PreviousExpireAt, time.Now()))
	return nil
}

type secretSetCmd struct {
	secretRotateCmd `embed:""`
	Secret          flagvalue.Secret `name:"secret" required:"" placeholder:"@FILE" help:"whsec_ and the base64 of 24 to 64 random bytes: @FILE, or - for standard input. The variable holds the secret itself."`
}

// Run sets the secret, and does not print it except in the response of --json.
func (c *secretSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	secret, err := c.Secret.Read(sh, "--secret")
	if err != nil {
		return err
	}
	r, err := api.SetSigningSecret(sh.Ctx, secret, c.Overlap)
	if err != nil {
		return c.Explain(err)
	}
	return api.Printf(sh.Out, "The secret is set. Earlier secrets sign until %s at the latest.\n", terminal.MomentText(&r.PreviousExpireAt, time.Now()))
}
