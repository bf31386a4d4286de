package svixcmd

import (
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

type endpointsSignatureSecretCmd struct {
	Show   signatureSecretShowCmd   `cmd:"" help:"Show whether an endpoint has a secret for your own signature format. The secret is never printed."`
	Set    signatureSecretSetCmd    `cmd:"" help:"Set the secret that signs an endpoint's requests in the account's own format."`
	Remove signatureSecretRemoveCmd `cmd:"" help:"Sign in the account's own format with the endpoint's standard secret again."`
}

type signatureSecret struct {
	Enabled         bool
	Header          string // of the account's format; empty without one
	OldKeyExpiresAt *time.Time
}

var signatureSecretSetting = setting[signatureSecret]{"signature-secret", func(sh *terminal.Shell, e endpointArgs, s signatureSecret) {
	printState(sh, "signature-secret", s.Enabled)
	terminal.PrintField(sh, "header", s.Header)
	if s.OldKeyExpiresAt != nil {
		terminal.PrintField(sh, "old secret", "is kept until "+terminal.MomentText(s.OldKeyExpiresAt, time.Now()))
	}
	if s.Enabled && s.Header == "" {
		fmt.Fprintf(sh.Err, "warning: the secret signs nothing until the account has a format: see `%s --help`\n", e.command("signature-format set"))
	}
}}

type signatureSecretShowCmd struct {
	endpointArgs `embed:""`
}

// Run shows the state of the secret.
func (c *signatureSecretShowCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return signatureSecretSetting.show(sh, api, c.endpointArgs)
}

type signatureSecretSetCmd struct {
	endpointArgs `embed:""`
	Secret       flagvalue.Secret `name:"secret" required:"" placeholder:"@FILE" help:"Any text: @FILE, or - for standard input. The variable may hold the secret itself."`
	Overlap      time.Duration    `name:"overlap" default:"24h" help:"How long a replaced secret keeps signing, up to 7d, if the format has a separator. Use 0s if it has leaked."`
}

// Validate checks the overlap.
func (c *signatureSecretSetCmd) Validate() error { return flagvalue.CheckOverlap(c.Overlap) }

// Run replaces the secret.
func (c *signatureSecretSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	secret, err := c.Secret.ReadExact(sh, "--secret")
	if err != nil {
		return err
	} else if secret == "" {
		return exit.Usagef("--secret is empty: its variable has no value")
	}
	return signatureSecretSetting.change(sh, api, c.endpointArgs, http.MethodPut, fields{"secret": secret, "gracePeriodSeconds": int64(c.Overlap.Seconds())})
}

type signatureSecretRemoveCmd struct {
	removeArgs `embed:""`
}

// Run deletes the secret after the user has confirmed it.
func (c *signatureSecretRemoveCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if err := c.confirm(sh, "This would delete the endpoint's secret for the account's own format. A receiver that verifies with it would refuse all requests."); err != nil {
		return err
	}
	return signatureSecretSetting.change(sh, api, c.endpointArgs, http.MethodDelete, nil)
}
