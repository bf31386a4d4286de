package server

import (
	"fmt"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

// check implements --check. Beside the mistakes that stop a start, it reports a wrong source, with which
// a server starts but does not read.
func (c *Cmd) check(sh *terminal.Shell) error {
	cfg, mistakes := c.load(sh.Err)
	if c.ClusterCert != "" {
		if _, err := loadClusterTLS(&cfg); err != nil {
			mistakes = append(mistakes, err)
		}
	}
	mistakes = append(mistakes, api.CheckSources(c.sources())...)
	for _, err := range mistakes {
		fmt.Fprintln(sh.Err, "error:", terminal.Printable(err.Error()))
	}
	if len(mistakes) > 0 {
		return exit.Usagef("the settings have %s", phrase.Plural(len(mistakes), "mistake", "mistakes"))
	}
	fmt.Fprintln(sh.Out, "the settings are valid")
	return nil
}
