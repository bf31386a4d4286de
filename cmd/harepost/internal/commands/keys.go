package commands

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// KeysCmd implements "harepost keys".
type KeysCmd struct {
	Create keysCreateCmd `cmd:"" help:"Create another API key for the account. It is shown once."`
	List   keysListCmd   `cmd:"" help:"List the account's keys, without their secret part."`
	Revoke keysRevokeCmd `cmd:"" help:"Revoke an API key."`
}

type keysCreateCmd struct {
	remote.AccountFlags `embed:""`
}

// Run creates a key.
func (c *keysCreateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	k, err := api.CreateKey(sh.Ctx)
	if err != nil {
		return c.Explain(err)
	}
	if err := api.Printf(sh.Out, "%s  %s\n", k.ID, k.APIKey); err != nil {
		return fmt.Errorf("key %[1]s was created but is lost, revoke it (harepost keys revoke %[1]s): %[2]w", k.ID, err)
	}
	if !c.JSON {
		fmt.Fprintln(sh.Err, "The key is not shown again.")
	}
	return nil
}

type keysListCmd struct {
	remote.AccountFlags `embed:""`
}

// Run lists the keys.
func (c *keysListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	keys, err := api.Keys(sh.Ctx)
	if err != nil {
		return c.Explain(err)
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, api.Raw())
	}
	now := time.Now()
	t := terminal.NewTable("ID", "PREFIX", "CREATED", "LAST USED")
	for _, k := range keys {
		t.Add(terminal.Plain(k.ID), terminal.Plain(k.Prefix), terminal.Plain(terminal.TimeText(&k.CreatedAt)), terminal.Plain(terminal.MomentText(k.LastUsedAt, now)))
	}
	t.Write(sh.Out, terminal.PainterFor(sh.Out), "")
	return nil
}

type keysRevokeCmd struct {
	remote.AccountFlags `embed:""`
	ID                  string `arg:"" help:"Key id (key_...), from keys list."`
}

// Run revokes the key.
func (c *keysRevokeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if err := api.DeleteKey(sh.Ctx, c.ID); err != nil {
		return c.ExplainFor("key", c.ID, err)
	}
	return api.Printf(sh.Out, "%s is revoked\n", c.ID)
}
