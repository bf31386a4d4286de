package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/compat"
)

// commandModel returns kong's model of the command line.
func commandModel(t *testing.T) *kong.Kong {
	t.Helper()
	k, err := kong.New(&cli{}, parserOptions(&shell{})...)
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
		if path == "harepost bench" && child.Name == "child" {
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
	"lane-concurrency", "max-account-body-bytes-in-flight", "max-body-bytes-in-flight", "max-concurrent-sends",
	"max-connections", "max-in-flight", "min-body-bytes-per-second",
}

// A config key counts as supported only if it changes its flag; being parsed is not enough.
func TestCompatConfigKeysAreKept(t *testing.T) {
	items := compat.Items{}
	file := filepath.Join(t.TempDir(), "harepost.conf")
	for _, flag := range serveFlags(t, file, "") {
		for _, name := range append(slices.Clone(flag.Aliases), flag.Name) {
			set := serveFlags(t, file, name+" = "+otherValue(flag))
			if set != nil && fmt.Sprint(set[flag.Name].Target) != fmt.Sprint(flag.Target) {
				items.Add(name)
			}
		}
	}
	compat.Keep(t, "config-keys", items)
}

// serveFlags returns the flags of serve after it has read a config file with this
// line, or nil if it refuses the line.
func serveFlags(t *testing.T, file, line string) map[string]*kong.Flag {
	t.Helper()
	writeFile(t, file, []byte(line))
	var c struct { // a model with only serve builds quickly and reads no variables
		Serve serveCmd `cmd:""`
	}
	k, err := kong.New(&c, kong.NoDefaultHelp())
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"serve", "--config", file}
	if !strings.HasPrefix(line, "data-dir") {
		args = append(args, "--data-dir", "data")
	}
	if _, err := k.Parse(args); err != nil {
		return nil
	}
	flags := map[string]*kong.Flag{}
	for _, flag := range k.Model.Children[0].Flags {
		flags[flag.Name] = flag
	}
	return flags
}

// otherValue returns a valid value for the flag that differs from its default.
func otherValue(flag *kong.Flag) string {
	for _, value := range append(flag.EnumSlice(), "true", "7", "7s", "x") {
		if value != "" && value != flag.Default && checkConfigValue(flag, value) == nil {
			return value
		}
	}
	return ""
}

// Other tests check exit statuses by their constants, so they would not notice a changed number.
func TestCompatExitStatusesAreKept(t *testing.T) {
	items := compat.Items{}
	for when, status := range map[string]int{
		"done":                                exitOK,
		"failed, or damage found":             exitFailed,
		"wrong flags":                         exitUsage,
		"serve, storage failed":               exitStorageFailed,
		"--wait, ended undelivered":           exitUndelivered,
		"--wait, still pending":               exitStillPending,
		"serve, the cluster refuses the node": exitExpelled,
		"no response":                         statusOf(connectionFlags{}.explain(errors.New("connection refused"))),
	} {
		items.Add(when, fmt.Sprint("status ", status))
	}
	for _, code := range []int{400, 401, 403, 404, 405, 408, 409, 413, 415, 429, 431, 500, 502, 503, 504, 507} {
		status := statusOf(connectionFlags{}.explain(&client.Error{Status: code}))
		items.Add(fmt.Sprint("HTTP ", code), fmt.Sprint("status ", status))
	}
	compat.Keep(t, "exit-statuses", items)
}
