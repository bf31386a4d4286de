package svixcmd

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// secretFlag holds the flag that sets an endpoint's secret.
type secretFlag struct {
	Secret *string `name:"secret" placeholder:"SECRET" help:"Signing secret (whsec_...) or Ed25519 private key (whsk_...). @FILE reads a file and - reads standard input. Default: a new one."`
}

// readSecret returns nil if the flag was not given.
func (s secretFlag) readSecret(sh *terminal.Shell) (*string, error) {
	if s.Secret == nil {
		return nil, nil
	}
	text, err := flagvalue.ReadText(sh, "--secret", *s.Secret)
	if err != nil {
		return nil, err
	}
	secret := strings.TrimSpace(string(text))
	if secret == "" {
		return nil, exit.Usagef("--secret is empty: leave it out to generate a secret")
	}
	return &secret, nil
}

// An endpointSecret verifies an endpoint's deliveries. For Ed25519 it is the public key (whpk_).
type endpointSecret struct {
	Key             string     `json:"key"`
	OldKeyExpiresAt *time.Time `json:"oldKeyExpiresAt"` // nil if no replaced key signs
}

// showSecret prints only the secret to standard output, so that scripts can capture it.
func (e endpointArgs) showSecret(sh *terminal.Shell, api *remote.Session) error {
	return view.Of(func(sh *terminal.Shell, s endpointSecret) {
		fmt.Fprintln(sh.Out, terminal.Printable(s.Key))
		if s.OldKeyExpiresAt != nil {
			fmt.Fprintf(sh.Err, "The old secret also signs until %s. Update the receiver before then.\n", terminal.MomentText(s.OldKeyExpiresAt, time.Now()))
		}
	}).Show(sh, api, http.MethodGet, e.endpointRoute().Sub("/secret"), nil)
}

type endpointsSecretCmd struct {
	endpointArgs `embed:""`
}

// Run prints the secret.
func (c *endpointsSecretCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return c.showSecret(sh, api)
}

type endpointsRotateCmd struct {
	endpointArgs `embed:""`
	secretFlag   `embed:""`
	Overlap      time.Duration `name:"overlap" default:"24h" help:"How long the old secret keeps signing, in whole seconds up to 7d. Use 0s if it has leaked."`
}

// Validate rejects an overlap that is negative or would be rounded.
func (c *endpointsRotateCmd) Validate() error {
	return flagvalue.CheckOverlap(c.Overlap)
}

// Run rotates the secret and prints the new one.
func (c *endpointsRotateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	secret, err := c.readSecret(sh)
	if err != nil {
		return err
	}
	f := fields{"key": secret, "gracePeriodSeconds": int64(c.Overlap.Seconds())}
	if err := api.Call(sh.Ctx, http.MethodPost, c.endpointRoute().Sub("/secret/rotate"), f, nil); err != nil {
		return err
	}
	if err := c.showSecret(sh, api); err != nil {
		return fmt.Errorf("the secret was rotated, show it with `%s`: %w", c.command("endpoints secret", c.App, c.Endpoint), err)
	}
	return nil
}
