package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/expected"
)

// commandModel returns kong's model of the command line.
func commandModel(t *testing.T) *kong.Kong {
	t.Helper()
	k, err := kong.New(&cli{}, cmdline.Options(&terminal.Shell{})...)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// The manual's generated tables have the commands, but only the flags of serve.
func TestCommandsAreAsExpected(t *testing.T) {
	items := expected.Items{}
	addCommand(items, commandModel(t).Model.Node, "harepost")
	expected.File(t, "commands.txt", items.String())
}

// addCommand adds a command at a path such as "harepost deliveries list", with its flags and
// subcommands.
func addCommand(items expected.Items, node *kong.Node, path string) {
	items.Add(path)
	for _, alias := range node.Aliases {
		items.Add(path, "alias "+alias)
	}
	for i, argument := range node.Positional {
		name := fmt.Sprintf("argument %d", i+1)
		items.Add(path+" "+name, "value")
		if argument.IsCumulative() {
			items.Add(path+" "+name, "repeated")
		}
		if argument.Required {
			items.Add(path, "requires "+name)
		}
	}
	for _, flag := range node.Flags {
		addFlag(items, path, flag)
	}
	for _, child := range node.Children {
		if path == "harepost bench" && (child.Name == "child" || child.Name == "aged-store") {
			continue // started by other bench commands only
		}
		addCommand(items, child, path+" "+child.Name)
	}
}

// addFlag adds a flag of the command at a path. Most commands have the same flags for their
// connection, which are described once.
func addFlag(items expected.Items, path string, flag *kong.Flag) {
	name := "--" + flag.Name
	if flag.Required {
		items.Add(path, "requires "+name)
	}
	if flag.Group != nil && flag.Group.Title == "Connection and output" {
		items.Add(path, name)
		path = "connection"
	}
	items.Add(path+" "+name, flagFacts(path, flag)...)
}

func flagFacts(path string, flag *kong.Flag) (facts []string) {
	if flag.IsBool() {
		facts = append(facts, "no value")
	} else {
		facts = append(facts, "value")
	}
	if flag.IsCumulative() {
		facts = append(facts, "repeated")
	}
	if flag.Short != 0 {
		facts = append(facts, "-"+string(flag.Short))
	}
	for _, alias := range flag.Aliases {
		facts = append(facts, "alias --"+alias)
	}
	// The usual variable is left out: that of the path and the flag, as in HAREPOST_SEND_DATA.
	usual := strings.NewReplacer(" ", "_", "-", "_").Replace(strings.ToUpper(strings.TrimSuffix(path, " serve") + " " + flag.Name))
	if variables := strings.Join(flag.Envs, " $"); variables == "" {
		facts = append(facts, "no variable")
	} else if variables != usual {
		facts = append(facts, "$"+variables)
	}
	if flag.Enum != "" {
		for _, word := range flag.EnumSlice() {
			facts = append(facts, fmt.Sprintf("%q", word))
		}
	}
	if flag.HasDefault {
		facts = append(facts, fmt.Sprintf("default %q", flag.Default))
	}
	return facts
}
