package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/alecthomas/kong"
	"golang.org/x/term"
)

func main() {
	ctx, stop := context.WithCancel(context.Background())
	sh := &shell{ctx: ctx, in: os.Stdin, out: os.Stdout, err: os.Stderr, signals: handleSignals(stop)}
	status := run(sh, os.Args[1:])
	stop()
	os.Exit(status)
}

// A shell holds a command's standard streams and signals. Tests substitute their own.
type shell struct {
	ctx context.Context // canceled when the user interrupts the command
	in  io.Reader
	out io.Writer // results
	err io.Writer // logs, warnings and errors

	signals *signalHandler // nil if the command receives no signals
}

// run parses args, runs the selected command and returns the exit status. It keeps no state, so
// tests may call it repeatedly.
func run(sh *shell, args []string) int {
	ctx, stop := context.WithCancel(sh.ctx)
	defer stop()
	out := newOutput(sh.out, stop)
	sh = &shell{ctx: ctx, in: sh.in, out: out, err: sh.err, signals: sh.signals}
	var c cli
	parser, err := kong.New(&c, parserOptions(sh)...)
	if err != nil {
		panic(fmt.Sprintf("harepost: command line definition: %v", err)) // a mistake in our own tags
	}
	args = orderArgs(parser.Model.Node, args)
	kctx, err := parser.Parse(joinNegatives(args))
	switch {
	case errors.Is(err, errHelpShown):
		err = nil
	case err != nil:
		err = parseFailure(err)
	default:
		err = kctx.Run(sh)
	}
	err = out.result(err)
	if err != nil && !silent(err) {
		fmt.Fprintf(sh.err, "harepost: %s\n", printableLines(err.Error()))
		if statusOf(err) == exitUsage {
			fmt.Fprintf(sh.err, "Run \"%s --help\" for usage.\n", commandPath(parser.Model.Node, args))
		}
	}
	return statusOf(err)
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

// isTerminal reports whether a reader or writer is a terminal.
func isTerminal(stream any) bool {
	f, ok := unwrapped(stream).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// terminalWidth returns the number of columns of w, or 0 if it is not a terminal.
func terminalWidth(w io.Writer) int {
	if !isTerminal(w) {
		return 0
	}
	width, _, err := term.GetSize(int(unwrapped(w).(*os.File).Fd()))
	if err != nil {
		return 0
	}
	return width
}
