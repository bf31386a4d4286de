package cmdline

import (
	"context"
	"errors"
	"fmt"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// Run parses args into grammar, runs the selected command and returns the exit status. It keeps no
// state, so tests may call it repeatedly.
func Run(sh *terminal.Shell, grammar any, args []string, options ...kong.Option) int {
	ctx, stop := context.WithCancel(sh.Ctx)
	defer stop()
	out := terminal.NewOutput(sh.Out, stop)
	sh = &terminal.Shell{Ctx: ctx, In: sh.In, Out: out, Err: sh.Err, Signals: sh.Signals}
	parser, err := kong.New(grammar, append(Options(sh), options...)...)
	if err != nil {
		panic(fmt.Sprintf("harepost: command line definition: %v", err)) // a mistake in our own tags
	}
	args = orderArgs(parser.Model.Node, args)
	kctx, err := parser.Parse(joinNegatives(args))
	switch {
	case errors.Is(err, errHelpShown):
		err = nil
	case err != nil:
		err = exit.AsUsage(suggestTarget(suggestCurrentNames(err), args))
	default:
		err = kctx.Run(sh)
	}
	err = out.Result(err)
	if err != nil && !exit.Silent(err) {
		fmt.Fprintf(sh.Err, "harepost: %s\n", terminal.PrintableLines(maskArgs(err.Error(), args)))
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
		if node = ChildNamed(node, a); node == nil {
			break
		}
		path += " " + node.Name
	}
	return path
}

// Options configures kong to write to the shell, to read HAREPOST_ variables, and never to
// exit the process.
func Options(sh *terminal.Shell) []kong.Option {
	return []kong.Option{
		kong.Name("harepost"),
		kong.Writers(sh.Out, sh.Err),
		kong.Exit(func(int) { panic("harepost: a flag tried to end the process") }),
		kong.NoDefaultHelp(),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 110}),
		kong.PostBuild(nameEnvironment),
		kong.ValueFormatter(helpWithoutFormerNames),
		flagvalue.DurationMapper,
		flagvalue.AcceptPasted,
		kong.Bind(sh),
	}
}
