package main

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/commands"
	"github.com/harepost/harepost/cmd/harepost/internal/demo"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/listen"
	"github.com/harepost/harepost/cmd/harepost/internal/offline"
	"github.com/harepost/harepost/cmd/harepost/internal/server"
	"github.com/harepost/harepost/cmd/harepost/internal/svixcmd"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
)

// cli declares the command line for kong.
type cli struct {
	Help helpFlag `short:"h" help:"Show help for a command, including its flags and defaults."`

	Serve         server.Cmd               `cmd:"" help:"Run the server."`
	Demo          demo.Cmd                 `cmd:"" help:"Watch a real server deliver, retry and dead-letter webhooks."`
	Accounts      commands.AccountsCmd     `cmd:"" help:"Create and manage accounts (needs the admin token)."`
	Keys          commands.KeysCmd         `cmd:"" help:"Create, list and revoke the account's API keys."`
	Secret        commands.SecretCmd       `cmd:"" help:"Show and rotate the secret that signs deliveries."`
	Domains       commands.DomainsCmd      `cmd:"" help:"Manage the domains that the account may send to."`
	Send          commands.SendCmd         `cmd:"" help:"Send a request to a target, or a batch of requests from a file."`
	Deliveries    commands.DeliveriesCmd   `cmd:"" help:"Inspect, replay and cancel deliveries."`
	DeadLetters   commands.DeadLettersCmd  `cmd:"" help:"List, replay and purge dead letters."`
	Destinations  commands.DestinationsCmd `cmd:"" help:"Inspect, pause, resume and limit destinations and flows."`
	Top           commands.TopCmd          `cmd:"" help:"Watch the destinations with the most pending deliveries."`
	Replays       commands.ReplaysCmd      `cmd:"" help:"Inspect and cancel bulk operations."`
	Apps          svixcmd.AppsCmd          `cmd:"" help:"Manage applications: the customers who receive messages."`
	Endpoints     svixcmd.EndpointsCmd     `cmd:"" help:"Manage the URLs that receive an application's messages."`
	EventTypes    svixcmd.EventTypesCmd    `cmd:"" help:"Manage the event types that endpoints subscribe to."`
	Messages      svixcmd.MessagesCmd      `cmd:"" help:"Send, inspect and resend an application's messages."`
	Svix          svixcmd.SvixCmd          `cmd:"" help:"Create tokens for the Svix-compatible API."`
	Import        svixcmd.ImportCmd        `cmd:"" help:"Copy data from another webhook service."`
	Listen        listen.Cmd               `cmd:"" help:"Run a test receiver that prints requests and verifies signatures."`
	Bench         benchCmd                 `cmd:"" help:"Run benchmarks on this machine."`
	Health        commands.HealthCmd       `cmd:"" help:"Check whether a server is ready, for container health checks."`
	Backup        commands.BackupCmd       `cmd:"" help:"Back up a running server to a file (needs the admin token)."`
	Scrub         commands.ScrubCmd        `cmd:"" help:"Remove erased data from the disks now (needs the admin token)."`
	Restore       offline.RestoreCmd       `cmd:"" help:"Create a data directory from a backup."`
	Salvage       offline.SalvageCmd       `cmd:"" help:"Recover the readable data from a directory with a damaged log."`
	Cluster       clusterCmd               `cmd:"" help:"Inspect and manage a cluster."`
	Check         offline.CheckCmd         `cmd:"" help:"Verify a backup or a stopped server's data directory. Read-only."`
	Completion    completionCmd            `cmd:"" help:"Print a completion script for bash, zsh or fish."`
	EncryptionKey offline.EncryptionKeyCmd `cmd:"" help:"Generate a master key for --encryption-key-file."`
	Version       version.Cmd              `cmd:"" help:"Print the version."`
}

const description = `Harepost accepts HTTP requests through a REST API, stores them durably, and delivers them with retries.

Try it: harepost demo`

// parserOptions configures kong to write to the shell, to read HAREPOST_ variables, and never to
// exit the process.
func parserOptions(sh *terminal.Shell) []kong.Option {
	return []kong.Option{
		kong.Name("harepost"),
		kong.Description(description),
		kong.Writers(sh.Out, sh.Err),
		kong.Exit(func(int) { panic("harepost: a flag tried to end the process") }),
		kong.NoDefaultHelp(),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 110}),
		kong.PostBuild(nameEnvironment),
		kong.ValueFormatter(helpWithoutFormerNames),
		kong.PostBuild(describeBenchDefaults),
		flagvalue.DurationMapper,
		kong.Bind(sh),
	}
}

// skipOtherCommands keeps only the command that the first argument names. Kong parses
// the tags of every flag in its model, which is most of the work of a short command. Help,
// completion and a misspelled command get the whole model.
func skipOtherCommands(args []string) kong.Option {
	var others []string
	selected := false
	for field := range reflect.TypeFor[cli]().Fields() {
		if _, isCommand := field.Tag.Lookup("cmd"); !isCommand {
			continue
		}
		if len(args) > 0 && args[0] == strings.ToLower(innerCapital.ReplaceAllString(field.Name, "-$0")) {
			selected = true
		} else {
			others = append(others, field.Name)
		}
	}
	if !selected || args[0] == "completion" {
		return kong.IgnoreFields()
	}
	return kong.IgnoreFields(`^cli\.(` + strings.Join(others, "|") + `)$`)
}

// innerCapital matches where kong puts a dash into a command's name.
var innerCapital = regexp.MustCompile(`\B[A-Z]`)

var errHelpShown = errors.New("help shown")

// helpFlag prints the command's help and stops parsing with errHelpShown. Kong's own help flag
// would exit the process.
type helpFlag bool

// IgnoreDefault tells kong that the flag has no value to reset.
func (helpFlag) IgnoreDefault() {}

// BeforeReset is the hook that kong calls when the flag is present.
func (helpFlag) BeforeReset(ctx *kong.Context) error {
	if err := ctx.PrintUsage(false); err != nil {
		return err
	}
	if ctx.Selected() == nil {
		fmt.Fprint(ctx.Stdout, "\n", exit.Help)
	}
	return errHelpShown
}

// orderArgs normalizes args for kong. It translates "help" to "--help" and "--version" to
// "version", and moves leading flags after the command.
func orderArgs(root *kong.Node, args []string) []string {
	switch {
	case len(args) == 0:
		return []string{"--help"}
	case args[0] == "help":
		return append(slices.Clone(args[1:]), "--help")
	case args[0] == "--version":
		return append([]string{"version"}, args[1:]...)
	}
	var path, flags []string
	node := root
	for len(args) > 0 {
		if child := childNamed(node, args[0]); child != nil {
			path, args, node = append(path, args[0]), args[1:], child
			continue
		}
		n := flagWords(root, args)
		if n == 0 {
			break
		}
		flags, args = append(flags, args[:n]...), args[n:]
	}
	return slices.Concat(path, flags, args)
}

// flagWords returns how many words the flag at the start of args occupies, including its value. It
// returns 0 if args does not start with a flag.
func flagWords(root *kong.Node, args []string) int {
	name, isLong := strings.CutPrefix(args[0], "--")
	if !isLong && (len(args[0]) < 2 || args[0][0] != '-') || name == "" {
		return 0
	}
	var known *kong.Flag
	kong.Visit(root, func(v kong.Visitable, next kong.Next) error {
		if f, ok := v.(*kong.Flag); ok && (isLong && slices.Contains(flagNames(f), name) || !isLong && f.Short != 0 && args[0] == "-"+string(f.Short)) {
			known = f
		}
		return next(nil)
	})
	if known == nil || known.IsBool() || len(args) == 1 {
		return 1
	}
	return 2
}

// negative matches negative numbers and durations, which look like flags.
var negative = regexp.MustCompile(`^-[0-9.]`)

// joinNegatives rewrites "--rate -1" as "--rate=-1". The user then sees the flag's range error
// instead of "unknown flag -1".
func joinNegatives(args []string) []string {
	var joined []string
	for i, word := range args {
		if word == "--" {
			return append(joined, args[i:]...)
		}
		last := len(joined) - 1
		if last >= 0 && negative.MatchString(word) {
			switch flag := joined[last]; {
			case strings.HasPrefix(flag, "--") && !strings.Contains(flag, "="):
				joined[last] += "=" + word
				continue
			case len(flag) == 2 && flag[0] == '-':
				joined[last] += word
				continue
			}
		}
		joined = append(joined, word)
	}
	return joined
}

// nameEnvironment assigns an environment variable to every flag whose tag names none:
// HAREPOST_<FLAG> for serve, and HAREPOST_<COMMAND>_<FLAG> for other commands. The prefix keeps
// client variables such as HAREPOST_SEND_DATA apart from server settings.
//
// A renamed flag keeps the variable of its former name, which applies if the new one is not set.
func nameEnvironment(k *kong.Kong) error {
	return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
		n, ok := node.(*kong.Node)
		if !ok {
			return next(nil)
		}
		for _, f := range n.Flags {
			if f.Name == "help" || len(f.Envs) > 0 {
				continue
			}
			for _, name := range flagNames(f) {
				f.Envs = append(f.Envs, environmentName(n, name))
			}
			f.Tag.Envs = f.Envs
		}
		return next(nil)
	})
}

func environmentName(n *kong.Node, flag string) string {
	words := []string{flag}
	for ; n != nil && n.Type == kong.CommandNode; n = n.Parent {
		if n.Name != "serve" {
			words = append([]string{n.Name}, words...)
		}
	}
	return "HAREPOST_" + strings.ToUpper(strings.ReplaceAll(strings.Join(words, "_"), "-", "_"))
}

// flagNames returns a flag's name, followed by its former names.
func flagNames(f *kong.Flag) []string { return append([]string{f.Name}, f.Aliases...) }

// helpWithoutFormerNames returns a flag's help text with only its current variable.
func helpWithoutFormerNames(v *kong.Value) string {
	shown := *v
	shown.Tag = &kong.Tag{Envs: v.Tag.Envs[:min(1, len(v.Tag.Envs))]}
	return kong.DefaultHelpValueFormatter(&shown)
}
