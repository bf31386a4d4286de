package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	_ "github.com/harepost/harepost/cmd/harepost/internal/malloc" // limits the memory of Pebble's cache
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

func main() {
	ctx, stop := context.WithCancel(context.Background())
	sh := &terminal.Shell{Ctx: ctx, In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Signals: terminal.HandleSignals(stop)}
	status := run(sh, os.Args[1:])
	stop()
	os.Exit(status)
}

// run parses args, runs the selected command and returns the exit status. It keeps no state, so
// tests may call it repeatedly.
func run(sh *terminal.Shell, args []string) int {
	ctx, stop := context.WithCancel(sh.Ctx)
	defer stop()
	out := terminal.NewOutput(sh.Out, stop)
	sh = &terminal.Shell{Ctx: ctx, In: sh.In, Out: out, Err: sh.Err, Signals: sh.Signals}
	var c cli
	parser, err := kong.New(&c, append(parserOptions(sh), skipOtherCommands(args))...)
	if err != nil {
		panic(fmt.Sprintf("harepost: command line definition: %v", err)) // a mistake in our own tags
	}
	args = orderArgs(parser.Model.Node, args)
	kctx, err := parser.Parse(joinNegatives(args))
	switch {
	case errors.Is(err, errHelpShown):
		err = nil
	case err != nil:
		err = exit.AsUsage(err)
	default:
		err = kctx.Run(sh)
	}
	err = out.Result(err)
	if err != nil && !exit.Silent(err) {
		fmt.Fprintf(sh.Err, "harepost: %s\n", terminal.PrintableLines(err.Error()))
		if exit.StatusOf(err) == exit.Usage {
			fmt.Fprintf(sh.Err, "Run \"%s --help\" for usage.\n", commandPath(parser.Model.Node, args))
		}
	}
	return exit.StatusOf(err)
}

// commandPath returns the longest valid command at the start of args, for the usage hint.
func commandPath(node *kong.Node, args []string) string {
	path := node.Name
	for _, a := range args {
		if node = childNamed(node, a); node == nil {
			break
		}
		path += " " + node.Name
	}
	return path
}
