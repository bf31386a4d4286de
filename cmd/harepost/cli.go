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
	"github.com/harepost/harepost/cmd/harepost/internal/servers"
	"github.com/harepost/harepost/cmd/harepost/internal/svixcmd"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
)

// cli declares the command line for kong. The overview lists a command under its task, with the first
// sentence of its help, or only by name if it is brief.
type cli struct {
	Help cmdline.HelpFlag `short:"h" help:"Show help for a command, including its flags and defaults."`

	Demo       demo.Cmd      `cmd:"" task:"start" help:"Watch a real server deliver, retry and dead-letter webhooks."`
	Serve      server.Cmd    `cmd:"" task:"start" help:"Run the server."`
	Listen     listen.Cmd    `cmd:"" task:"start" help:"Run a test receiver. It prints requests and verifies signatures."`
	Completion completionCmd `cmd:"" task:"start" brief:"" help:"Print a completion script for bash, zsh or fish."`
	Version    version.Cmd   `cmd:"" task:"start" brief:"" help:"Print the version."`

	Status commands.StatusCmd `cmd:"" task:"look" help:"Show who you are, and whether anything is wrong."`
	Find   commands.FindCmd   `cmd:"" task:"look" help:"Find anything by id, uid, name, event id, tag, URL or host."`
	Top    commands.TopCmd    `cmd:"" task:"look" help:"Watch the destinations with the most pending deliveries."`
	Audit  commands.AuditCmd  `cmd:"" task:"look" help:"List who changed what and when."`

	Send            commands.SendCmd            `cmd:"" task:"send" help:"Send a request to a target, or a batch from a file."`
	Schedules       commands.SchedulesCmd       `cmd:"" task:"send" brief:"" help:"Send at the times of a cron expression."`
	Deliveries      commands.DeliveriesCmd      `cmd:"" task:"send" help:"Inspect, replay, change and cancel deliveries."`
	DeadLetters     commands.DeadLettersCmd     `cmd:"" task:"send" help:"List, replay and purge dead letters."`
	Destinations    commands.DestinationsCmd    `cmd:"" task:"send" help:"Inspect, pause, resume and limit destinations and flows."`
	Queues          commands.QueuesCmd          `cmd:"" task:"send" brief:"" help:"Inspect, pause and resume named queues, and set their parallelism."`
	Replays         commands.ReplaysCmd         `cmd:"" task:"send" brief:"" help:"Inspect and cancel bulk operations."`
	Policy          commands.PolicyCmd          `cmd:"" task:"send" brief:"" help:"Show and change the account's default retry policy for sends."`
	Domains         commands.DomainsCmd         `cmd:"" task:"send" brief:"" help:"Manage the domains that the account may send to."`
	Secret          commands.SecretCmd          `cmd:"" task:"send" brief:"" help:"Show, rotate and set the secret that signs deliveries."`
	Credentials     commands.CredentialsCmd     `cmd:"" task:"send" brief:"" help:"Store the OAuth2 clients and certificates that receivers demand."`
	SignatureFormat commands.SignatureFormatCmd `cmd:"" task:"send" brief:"" help:"Sign requests in your own format too, or in that of Stripe, GitHub or Shopify."`
	Qstash          commands.QStashCmd          `cmd:"" task:"send" brief:"" help:"Print the variables for QStash's libraries, and rotate their signing keys."`
	Outbox          commands.OutboxCmd          `cmd:"" task:"send" brief:"" help:"Print the SQL of a table from which the server sends."`

	Apps       svixcmd.AppsCmd       `cmd:"" task:"fan-out" help:"Manage applications: the customers who receive messages."`
	Endpoints  svixcmd.EndpointsCmd  `cmd:"" task:"fan-out" help:"Manage the URLs that receive an application's messages."`
	EventTypes svixcmd.EventTypesCmd `cmd:"" task:"fan-out" brief:"" help:"Manage the event types that endpoints subscribe to."`
	Messages   svixcmd.MessagesCmd   `cmd:"" task:"fan-out" help:"Send, inspect and resend an application's messages."`
	Import     svixcmd.ImportCmd     `cmd:"" task:"fan-out" brief:"" help:"Copy data from another webhook service."`
	Svix       svixcmd.SvixCmd       `cmd:"" task:"fan-out" brief:"" help:"Create tokens for the Svix-compatible API."`

	Accounts       commands.AccountsCmd       `cmd:"" task:"operate" help:"Create and manage accounts. Needs the admin token."`
	Keys           commands.KeysCmd           `cmd:"" task:"operate" help:"Create, list and revoke the account's API keys."`
	Backup         commands.BackupCmd         `cmd:"" task:"operate" help:"Back up a running server to a file or --backup-to. Needs a backup token or the admin token."`
	Cluster        clusterCmd                 `cmd:"" task:"operate" help:"Inspect and manage a cluster."`
	Servers        servers.Cmd                `cmd:"" task:"operate" brief:"" help:"Copy settings to another server, and move a customer there (needs the admin tokens)."`
	Sources        commands.SourcesCmd        `cmd:"" task:"operate" brief:"" help:"Inspect outbox tables and streams, and their refused requests (needs the admin token)."`
	OperatorTokens commands.OperatorTokensCmd `cmd:"" task:"operate" brief:"" help:"Manage tokens that only read or only take backups (needs the admin token)."`
	Health         commands.HealthCmd         `cmd:"" task:"operate" brief:"" help:"Check whether a server is ready, for container health checks."`
	Check          offline.CheckCmd           `cmd:"" task:"operate" brief:"" help:"Verify a backup or a stopped server's data directory. Read-only."`
	Restore        offline.RestoreCmd         `cmd:"" task:"operate" brief:"" help:"Create a data directory from a backup."`
	Activate       commands.ActivateCmd       `cmd:"" task:"operate" brief:"" help:"Let a restored copy deliver (needs the admin token)."`
	Lineages       offline.LineagesCmd        `cmd:"" task:"operate" brief:"" help:"List and delete the lineages in a backup target."`
	Salvage        offline.SalvageCmd         `cmd:"" task:"operate" brief:"" help:"Recover the readable data from a directory with a damaged log."`
	Scrub          commands.ScrubCmd          `cmd:"" task:"operate" brief:"" help:"Remove erased data from the disks now (needs the admin token)."`
	EncryptionKey  offline.EncryptionKeyCmd   `cmd:"" task:"operate" brief:"" help:"Generate a master key for --encryption-key-file."`
	Bench          benchCmd                   `cmd:"" task:"operate" brief:"" help:"Run benchmarks on this machine."`
}

// tasks are the headings of the overview that "harepost --help" prints.
var tasks = []cmdline.Task{
	{Tag: "start", Title: "Get started"},
	{Tag: "look", Title: "Find out what is happening"},
	{Tag: "send", Title: "Send to a URL"},
	{Tag: "fan-out", Title: "Send to your customers' endpoints"},
	{Tag: "operate", Title: "Manage access and the server"},
}

const description = "Harepost stores webhooks durably and delivers them with retries."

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
