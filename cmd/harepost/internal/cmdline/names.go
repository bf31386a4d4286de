package cmdline

import (
	"slices"

	"github.com/alecthomas/kong"
)

// FlagNames returns a flag's name, followed by its former names.
func FlagNames(f *kong.Flag) []string { return append([]string{f.Name}, f.Aliases...) }

// ChildNamed returns the subcommand with this name or alias, or nil.
func ChildNamed(node *kong.Node, name string) *kong.Node {
	for _, child := range node.Children {
		if child.Type == kong.CommandNode && (child.Name == name || slices.Contains(child.Aliases, name)) {
			return child
		}
	}
	return nil
}
