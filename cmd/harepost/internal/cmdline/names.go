package cmdline

import (
	"slices"

	"github.com/alecthomas/kong"
)

// ChildNamed returns the subcommand with this name or alias, or nil.
func ChildNamed(node *kong.Node, name string) *kong.Node {
	for _, child := range node.Children {
		if child.Type == kong.CommandNode && (child.Name == name || slices.Contains(child.Aliases, name)) {
			return child
		}
	}
	return nil
}
