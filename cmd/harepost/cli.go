package main

import (
	"reflect"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/commands"
	"github.com/harepost/harepost/cmd/harepost/internal/demo"
	"github.com/harepost/harepost/cmd/harepost/internal/listen"
	"github.com/harepost/harepost/cmd/harepost/internal/offline"
	"github.com/harepost/harepost/cmd/harepost/internal/server"
	"github.com/harepost/harepost/cmd/harepost/internal/svixcmd"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
)

// cli declares the command line for kong.
type cli struct {
	Help cmdline.HelpFlag `short:"h" help:"Show help for a command, including its flags and defaults."`

	Serve          server.Cmd                 `cmd:"" help:"Run the server."`
	Demo           demo.Cmd                   `cmd:"" help:"Watch a real server deliver, retry and dead-letter webhooks."`
	Accounts       commands.AccountsCmd       `cmd:"" help:"Create and manage accounts (needs the admin token)."`
	Keys           commands.KeysCmd           `cmd:"" help:"Create, list and revoke the account's API keys."`
	OperatorTokens commands.OperatorTokensCmd `cmd:"" help:"Manage tokens that only read or only take backups (needs the admin token)."`
	Secret         commands.SecretCmd         `cmd:"" help:"Show and rotate the secret that signs deliveries."`
	Domains        commands.DomainsCmd        `cmd:"" help:"Manage the domains that the account may send to."`
	Send           commands.SendCmd           `cmd:"" help:"Send a request to a target, or a batch of requests from a file."`
	Policy         commands.PolicyCmd         `cmd:"" help:"Show and change the account's default retry policy for sends."`
	Deliveries     commands.DeliveriesCmd     `cmd:"" help:"Inspect, replay and cancel deliveries."`
	DeadLetters    commands.DeadLettersCmd    `cmd:"" help:"List, replay and purge dead letters."`
	Destinations   commands.DestinationsCmd   `cmd:"" help:"Inspect, pause, resume and limit destinations and flows."`
	Top            commands.TopCmd            `cmd:"" help:"Watch the destinations with the most pending deliveries."`
	Replays        commands.ReplaysCmd        `cmd:"" help:"Inspect and cancel bulk operations."`
	Audit          commands.AuditCmd          `cmd:"" help:"List who changed what and when."`
	Apps           svixcmd.AppsCmd            `cmd:"" help:"Manage applications: the customers who receive messages."`
	Endpoints      svixcmd.EndpointsCmd       `cmd:"" help:"Manage the URLs that receive an application's messages."`
	EventTypes     svixcmd.EventTypesCmd      `cmd:"" help:"Manage the event types that endpoints subscribe to."`
	Messages       svixcmd.MessagesCmd        `cmd:"" help:"Send, inspect and resend an application's messages."`
	Svix           svixcmd.SvixCmd            `cmd:"" help:"Create tokens for the Svix-compatible API."`
	Import         svixcmd.ImportCmd          `cmd:"" help:"Copy data from another webhook service."`
	Listen         listen.Cmd                 `cmd:"" help:"Run a test receiver that prints requests and verifies signatures."`
	Bench          benchCmd                   `cmd:"" help:"Run benchmarks on this machine."`
	Health         commands.HealthCmd         `cmd:"" help:"Check whether a server is ready, for container health checks."`
	Backup         commands.BackupCmd         `cmd:"" help:"Back up a running server to a file (needs a backup token or the admin token)."`
	Scrub          commands.ScrubCmd          `cmd:"" help:"Remove erased data from the disks now (needs the admin token)."`
	Restore        offline.RestoreCmd         `cmd:"" help:"Create a data directory from a backup."`
	Salvage        offline.SalvageCmd         `cmd:"" help:"Recover the readable data from a directory with a damaged log."`
	Cluster        clusterCmd                 `cmd:"" help:"Inspect and manage a cluster."`
	Check          offline.CheckCmd           `cmd:"" help:"Verify a backup or a stopped server's data directory. Read-only."`
	Completion     completionCmd              `cmd:"" help:"Print a completion script for bash, zsh or fish."`
	EncryptionKey  offline.EncryptionKeyCmd   `cmd:"" help:"Generate a master key for --encryption-key-file."`
	Version        version.Cmd                `cmd:"" help:"Print the version."`
}

const description = `Harepost accepts HTTP requests through a REST API, stores them durably, and delivers them with retries.

Try it: harepost demo`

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
