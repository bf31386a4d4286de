package commands

import (
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// SecretCmd implements "harepost secret".
type SecretCmd struct {
	Show   secretShowCmd   `cmd:"" help:"Show the account's signing secret."`
	Rotate secretRotateCmd `cmd:"" help:"Generate a new signing secret. Both secrets sign deliveries during the overlap."`
	Set    secretSetCmd    `cmd:"" help:"Rotate to a secret of your own, such as another server's secret."`
}

var secretRoute = remote.At("/v1/signing-secret")

type secretShowCmd struct {
	remote.AccountFlags `embed:""`
}

// Run prints only the secret, so that scripts can capture it.
func (c *secretShowCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Of(func(sh *terminal.Shell, r client.Rotation) {
		fmt.Fprintln(sh.Out, r.SigningSecret)
	}).Show(sh, api, http.MethodGet, secretRoute, nil)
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
	return view.Of(func(sh *terminal.Shell, r client.Rotation) {
		fmt.Fprintln(sh.Out, r.SigningSecret)
		fmt.Fprintf(sh.Err, "Earlier secrets sign until %s. Update your receivers before then.\n", terminal.MomentText(&r.PreviousExpireAt, time.Now()))
	}).Show(sh, api, http.MethodPost, secretRoute.Sub("/rotate"), map[string]any{"overlap_seconds": int64(c.Overlap / time.Second)})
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
	return view.Of(func(sh *terminal.Shell, r client.Rotation) {
		fmt.Fprintf(sh.Out, "The secret is set. Earlier secrets sign until %s at the latest.\n", terminal.MomentText(&r.PreviousExpireAt, time.Now()))
	}).Show(sh, api, http.MethodPut, secretRoute, map[string]any{"signing_secret": secret, "overlap_seconds": int64(c.Overlap / time.Second)})
}
