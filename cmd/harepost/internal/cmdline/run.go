package cmdline

import (
	"context"
	"errors"
	"fmt"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/envvar"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// Run parses args into grammar, runs the selected command and returns the exit status. It keeps no
// state but what [envvar.Tidy] corrects, so tests may call it repeatedly.
func Run(sh *terminal.Shell, grammar any, args []string, options ...kong.Option) int {
	warnings := envvar.Tidy()
	ctx, stop := context.WithCancel(sh.Ctx)
	defer stop()
	out := terminal.NewOutput(sh.Out, stop)
	sh = &terminal.Shell{Ctx: ctx, In: sh.In, Out: out, Err: sh.Err, Environ: sh.Environ, Signals: sh.Signals}
	parser, err := kong.New(grammar, append(Options(sh), options...)...)
	if err != nil {
		panic(fmt.Sprintf("harepost: command line definition: %v", err)) // a mistake in our own tags
	}
	args, _ = cutFlagGroup(parser.Model.Node, orderArgs(parser.Model.Node, args)) // Overview reads the group
	kctx, err := parse(parser, joinNegatives(args))
	command := commandOf(parser.Model.Node, args)
	var unread error
	if !errors.Is(err, errHelpShown) {
		printWarnings(sh, warnings, command)
		unread = checkVariables(sh, grammar, command)
	}
	switch {
	case errors.Is(err, errHelpShown):
		err = nil
	case unread != nil:
		err = exit.AsUsage(unread) // it may be why a required flag is missing
	case err != nil:
		err = explainParseError(suggestSynonym(err), command)
		err = exit.AsUsage(suggestCron(suggestTarget(err, args), args))
	default:
		err = runSelected(sh, kctx)
	}
	err = out.Result(err)
	if err != nil && !exit.Silent(err) {
		fmt.Fprintf(sh.Err, "harepost: %s\n", terminal.PrintableLines(maskArgs(err.Error(), args)))
		if exit.StatusOf(err) == exit.Usage {
			fmt.Fprintf(sh.Err, "Run \"%s --help\" for usage.\n", commandPath(command))
		}
	}
	return exit.StatusOf(err)
}

// A Wrapper is a command, or its embedded flags, with work to do before and after Run.
type Wrapper interface {
	AroundRun(sh *terminal.Shell, parsed *kong.Context, run func() error) error
}

func runSelected(sh *terminal.Shell, parsed *kong.Context) error {
	if err := flagvalue.CheckSecrets(parsed); err != nil {
		return err
	}
	run := func() error { return parsed.Run(sh) }
	if w, ok := parsed.Selected().Target.Addr().Interface().(Wrapper); ok {
		return w.AroundRun(sh, parsed, run)
	}
	return run()
}

// commandOf returns the longest valid command at the start of args.
func commandOf(node *kong.Node, args []string) *kong.Node {
	for _, a := range args {
		child := ChildNamed(node, a)
		if child == nil {
			break
		}
		node = child
	}
	return node
}

// commandPath returns a command's words. Kong's FullPath would add the aliases.
func commandPath(node *kong.Node) string {
	if node.Parent == nil {
		return node.Name
	}
	return commandPath(node.Parent) + " " + node.Name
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
		flagvalue.DurationMapper,
		flagvalue.AcceptPasted,
		kong.Bind(sh),
	}
}
