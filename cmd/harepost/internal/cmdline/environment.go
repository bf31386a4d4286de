package cmdline

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/envvar"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

const variablePrefix = "HAREPOST_"

// nameEnvironment assigns an environment variable to every flag whose tag names none:
// HAREPOST_<FLAG> for serve, and HAREPOST_<COMMAND>_<FLAG> for other commands. The prefix keeps
// client variables such as HAREPOST_SEND_DATA apart from server settings.
func nameEnvironment(k *kong.Kong) error {
	return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		n, ok := node.(*kong.Node)
		if !ok {
			return next(nil)
		}
		for _, f := range n.Flags {
			if f.Name == "help" || len(f.Envs) > 0 {
				continue
			}
			f.Envs = []string{environmentName(n, f.Name)}
			f.Tag.Envs = f.Envs
		}
		return next(nil)
	})
}

func environmentName(n *kong.Node, flag string) string {
	words := []string{flag}
	for ; n != nil && n.Type == kong.CommandNode; n = n.Parent {
		if n.Name != "serve" {
			words = append([]string{n.Name}, words...)
		}
	}
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(strings.Join(words, "_"), "-", "_"))
}

// usersOfVariables has the commands that read the variables with a prefix. All read the others.
var usersOfVariables = map[string][]string{"AWS_": {"serve", "check", "restore"}, "OTEL_": {"serve"}, "PG": {"serve"}}

// printWarnings prints the warnings that concern a command.
func printWarnings(sh *terminal.Shell, warnings []envvar.Warning, command *kong.Node) {
	for _, w := range warnings {
		concerns := true
		for prefix, commands := range usersOfVariables {
			concerns = concerns && (!strings.HasPrefix(w.Variable, prefix) || slices.Contains(commands, command.Name))
		}
		if concerns {
			fmt.Fprintf(sh.Err, "warning: %s %s\n", terminal.Printable(w.Variable), w.Text)
		}
	}
}
