package cmdline

import (
	"strings"

	"github.com/alecthomas/kong"
)

// nameEnvironment assigns an environment variable to every flag whose tag names none:
// HAREPOST_<FLAG> for serve, and HAREPOST_<COMMAND>_<FLAG> for other commands. The prefix keeps
// client variables such as HAREPOST_SEND_DATA apart from server settings.
//
// A renamed flag keeps the variable of its former name, which applies if the new one is not set.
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
			for _, name := range FlagNames(f) {
				f.Envs = append(f.Envs, environmentName(n, name))
			}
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
	return "HAREPOST_" + strings.ToUpper(strings.ReplaceAll(strings.Join(words, "_"), "-", "_"))
}
