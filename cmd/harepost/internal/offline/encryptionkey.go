package offline

import (
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/seal"
)

// EncryptionKeyCmd implements "harepost encryption-key".
type EncryptionKeyCmd struct {
	ID string `name:"id" placeholder:"NAME" help:"Key name: letters, digits, '-', '_' and '.'. Must be unique in the key file. Default: generated from today's date."`
}

// Help returns the text that kong shows below the usage line.
func (c *EncryptionKeyCmd) Help() string {
	return `Store the key file separately from your backups. The data cannot be read without it, and anyone who has both can read everything.

    (umask 077; harepost encryption-key > keys)
    harepost serve --encryption-key-file keys ...

To rotate, add a new key as the first line and restart the server. After it has started you can remove the older lines, but keep a copy for older backups. Never rename a key.`
}

// Run prints a new key's line.
func (c *EncryptionKeyCmd) Run(sh *terminal.Shell) error {
	id := c.ID
	if id == "" {
		id = newKeyID(time.Now())
	}
	line, err := seal.NewKeyLine(rand.Reader, id)
	if err != nil {
		return exit.With(exit.Usage, fmt.Errorf("--id: %w", err))
	}
	_, err = fmt.Fprintln(sh.Out, line)
	return err
}

// newKeyID returns a key name made of the date and a random suffix, which distinguishes keys
// generated on the same day.
func newKeyID(now time.Time) string {
	const letters = 8 // 40 bits
	return "k" + now.UTC().Format(time.DateOnly) + "-" + strings.ToLower(rand.Text()[:letters])
}
