package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/compat"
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

func TestCompatCommandsAreKept(t *testing.T) {
	items := compat.Items{}
	addCommand(items, commandModel(t).Model.Node, "harepost")
	compat.Keep(t, "commands", items)
}

// addCommand adds a command at a path such as "harepost deliveries list", with its flags and
// subcommands. Aliases, including hidden ones, are treated like names.
func addCommand(items compat.Items, node *kong.Node, path string) {
	items.Add(path)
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
		for _, name := range append(child.Aliases, child.Name) {
			addCommand(items, child, path+" "+name)
		}
	}
}

func addFlag(items compat.Items, path string, flag *kong.Flag) {
	names := append(slices.Clone(flag.Aliases), flag.Name)
	if flag.Required {
		items.Add(path, "requires --"+names[0]) // an alias is the older name
	}
	for _, name := range names {
		items.Add(path+" --"+name, flagFacts(path, flag)...)
	}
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
	for _, variable := range flag.Envs {
		facts = append(facts, "$"+variable)
	}
	if flag.Enum != "" {
		for _, word := range flag.EnumSlice() {
			facts = append(facts, fmt.Sprintf("%q", word))
		}
	}
	if flag.HasDefault && !strings.HasPrefix(path, "harepost bench") && !slices.Contains(tuned, flag.Name) {
		facts = append(facts, fmt.Sprintf("default %q", flag.Default))
	}
	return facts
}

// tuned lists the flags of serve whose defaults may change. They affect speed and concurrency, not
// results.
var tuned = []string{
	"breaker-failures", "cluster-entries-in-flight", "cluster-entry-bytes", "dns-lookups-per-second", "election-timeout",
	"destination-concurrency", "max-account-body-bytes-in-flight", "max-body-bytes-in-flight", "max-concurrent-sends",
	"max-connections", "max-in-flight", "min-body-bytes-per-second",
}
