package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/must"
)

func TestHelpIsOneScreenThatNamesEveryCommand(t *testing.T) {
	t.Parallel()
	_, help, _ := runHere(t, "--help")
	if lines := strings.Count(help, "\n"); lines > 44 {
		t.Errorf("%d lines; mark a rare command as brief:\n%s", lines, help)
	}
	for line := range strings.Lines(help) {
		if len(line) > 80+len("\n") {
			t.Errorf("wider than 80 columns; shorten the first sentence: %s", line)
		}
	}
	for _, command := range commandModel(t).Model.Children {
		if !regexp.MustCompile(`(?m)(^  ` + command.Name + `  |[ ,] ` + command.Name + `(,|$))`).MatchString(help) {
			t.Errorf("%s is missing; correct its task tag", command.Name)
		}
	}
}

func TestHelpTopicsListEveryCommandAndExitStatus(t *testing.T) {
	t.Parallel()
	status, all, _ := runHere(t, "help", "all")
	if status != exit.OK || !strings.HasSuffix(all, exit.Help) {
		t.Errorf("help all: status %d\n%s", status, all)
	}
	for _, command := range commandModel(t).Model.Leaves(true) {
		if !strings.Contains(all, "\n  "+command.Path()) {
			t.Errorf("help all lacks %s", command.Path())
		}
	}
	if status, text, _ := runHere(t, "help", "exit-status"); status != exit.OK || text != exit.Help {
		t.Errorf("help exit-status: status %d\n%s", status, text)
	}
}

// flagsInHelp returns the names of the flags that a help describes.
func flagsInHelp(t *testing.T, args ...string) (names []string) {
	t.Helper()
	status, help, stderr := runHere(t, args...)
	if status != exit.OK {
		t.Fatalf("%q: status %d, %s", args, status, stderr)
	}
	for _, m := range regexp.MustCompile(`(?m)^ {2,6}--([a-z0-9-]+)`).FindAllStringSubmatch(help, -1) {
		names = append(names, m[1])
	}
	return names
}

func TestServeHelpShowsCommonFlagsAndNamesTheGroups(t *testing.T) {
	t.Parallel()
	if common := flagsInHelp(t, "serve", "--help"); len(common) > 12 || !slices.Contains(common, "data-dir") {
		t.Errorf("the common flags are %q", common)
	}
	_, help, _ := runHere(t, "serve", "--help")
	_, footer, _ := strings.Cut(help, "Groups:")
	for _, want := range append(cmdline.FlagGroups(cmdline.ChildNamed(commandModel(t).Model.Node, "serve")), "harepost serve --help all") {
		if !strings.Contains(footer, want) {
			t.Errorf("the end of the help lacks %q:\n%s", want, help)
		}
	}
}

func TestServeHelpHasEachFlagInOneGroup(t *testing.T) {
	t.Parallel()
	serve := cmdline.ChildNamed(commandModel(t).Model.Node, "serve")
	var want, grouped []string
	for _, f := range serve.Flags {
		want = append(want, f.Name)
	}
	for _, group := range cmdline.FlagGroups(serve) {
		grouped = append(grouped, flagsInHelp(t, "serve", "--help", group)...)
	}
	all := flagsInHelp(t, "serve", "--help", "all")
	slices.Sort(want)
	must.Equal(t, "the flags of all groups", slices.Sorted(slices.Values(grouped)), want)
	must.Equal(t, "the flags of all", slices.Sorted(slices.Values(all)), want)
}

func TestServeHelpFindsOrRefusesAGroup(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"help serve sources", "serve -h Sources", "serve --data-dir x --help sources"} {
		must.Equal(t, args, flagsInHelp(t, strings.Fields(args)...), []string{"source"})
	}
	status, _, stderr := runHere(t, "serve", "--help", "limit")
	if status != exit.Usage || !strings.Contains(stderr, `no group of flags "limit"`) || !strings.Contains(stderr, "limits") {
		t.Errorf("status %d, %s", status, stderr)
	}
}

func TestClientHelpEndsWithTheConnectionFlags(t *testing.T) {
	t.Parallel()
	for _, command := range commandModel(t).Model.Leaves(true) {
		if !slices.ContainsFunc(command.Flags, func(f *kong.Flag) bool { return f.Name == "admin-token-file" }) || command.Name == "serve" {
			continue
		}
		var args []string
		for n := command; n.Parent != nil; n = n.Parent {
			args = slices.Insert(args, 0, n.Name)
		}
		if flags := flagsInHelp(t, append(args, "--help")...); flags[len(flags)-1] != "admin-token-file" {
			t.Errorf("the help of %s has the flags %q", command.Path(), flags)
		}
	}
}

func TestSendHelpBeginsWithData(t *testing.T) {
	t.Parallel()
	_, help, _ := runHere(t, "send", "--help")
	if before, _, _ := strings.Cut(help, "--data="); strings.Count(before, "\n") > 12 {
		t.Errorf("--data is not near the top:\n%s", help)
	}
}
