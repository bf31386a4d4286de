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
// sentence of its help, or only by name if it is brief. It ends with the names of those without a task.
type cli struct {
	Help cmdline.HelpFlag `short:"h" help:"Show help for a command, including its flags and defaults."`

	Demo  demo.Cmd   `cmd:"" task:"start" help:"Watch a real server deliver, retry and dead-letter webhooks."`
	Serve server.Cmd `cmd:"" task:"start" help:"Run the server."`
	Bench benchCmd   `cmd:"" task:"start" help:"Run a load test: sends a second, latency and lost sends."`

	Send         commands.SendCmd         `cmd:"" task:"send" help:"Create a delivery to a URL, or a batch from a file."`
	Deliveries   commands.DeliveriesCmd   `cmd:"" task:"send" help:"Inspect, replay, change and cancel deliveries."`
	Schedules    commands.SchedulesCmd    `cmd:"" task:"send" brief:"" help:"Send at the times of a cron expression."`
	Destinations commands.DestinationsCmd `cmd:"" task:"send" brief:"" help:"Inspect, pause, resume and limit destinations and flows."`
	Queues       commands.QueuesCmd       `cmd:"" task:"send" brief:"" help:"Inspect, pause and resume named queues, and set their parallelism."`
	Policy       commands.PolicyCmd       `cmd:"" task:"send" brief:"" help:"Show and change the account's default retry policy for sends."`
	Domains      commands.DomainsCmd      `cmd:"" task:"send" brief:"" help:"Manage the domains that the account may send to."`
	Secret       commands.SecretCmd       `cmd:"" task:"send" brief:"" help:"Show, rotate and set the secret that signs deliveries."`
	Credentials  commands.CredentialsCmd  `cmd:"" task:"send" brief:"" help:"Store the OAuth2 clients and certificates that receivers demand."`
	Outbox       commands.OutboxCmd       `cmd:"" task:"send" brief:"" help:"Print the SQL of a table from which the server sends."`
	Qstash       commands.QStashCmd       `cmd:"" task:"send" brief:"" help:"Print the variables for QStash's libraries, and rotate their signing keys."`

	Apps       svixcmd.AppsCmd       `cmd:"" task:"customers" help:"Manage applications, usually one for each customer."`
	Endpoints  svixcmd.EndpointsCmd  `cmd:"" task:"customers" help:"Manage the URLs that receive an application's messages."`
	Messages   svixcmd.MessagesCmd   `cmd:"" task:"customers" help:"Send, inspect and replay an application's messages."`
	EventTypes svixcmd.EventTypesCmd `cmd:"" task:"customers" brief:"" help:"Manage the event types that endpoints subscribe to."`
	Import     svixcmd.ImportCmd     `cmd:"" task:"customers" brief:"" help:"Copy data from another webhook service."`
	Svix       svixcmd.SvixCmd       `cmd:"" task:"customers" brief:"" help:"Create tokens for the Svix-compatible API."`

	Inboxes   svixcmd.InboxesCmd   `cmd:"" task:"receive" help:"Verify, store and forward the webhooks of other services."`
	Consumers svixcmd.ConsumersCmd `cmd:"" task:"receive" brief:"" help:"Inspect and move the readers of a polling endpoint."`

	Listen listen.Cmd `cmd:"" task:"receive" help:"Forward messages to your machine, or run a test receiver."`

	Status         commands.StatusCmd         `cmd:"" task:"operate" help:"Show who you are, and whether anything is wrong."`
	Accounts       commands.AccountsCmd       `cmd:"" task:"operate" help:"Create and manage accounts. Needs the admin token."`
	Backup         commands.BackupCmd         `cmd:"" task:"operate" help:"Back up a running server to a file or --backup-to. Needs a backup token or the admin token."`
	Keys           commands.KeysCmd           `cmd:"" task:"operate" brief:"" help:"Create, list and revoke the account's API keys."`
	Top            commands.TopCmd            `cmd:"" task:"operate" brief:"" help:"Watch the destinations with the most pending deliveries."`
	Audit          commands.AuditCmd          `cmd:"" task:"operate" brief:"" help:"List who changed what and when."`
	Cluster        clusterCmd                 `cmd:"" task:"operate" brief:"" help:"Inspect and manage a cluster."`
	Events         commands.EventsCmd         `cmd:"" task:"operate" brief:"" help:"Test that operator events reach you (needs the admin token)."`
	Sources        commands.SourcesCmd        `cmd:"" task:"operate" brief:"" help:"Inspect outbox tables and streams, and their refused requests (needs the admin token)."`
	OperatorTokens commands.OperatorTokensCmd `cmd:"" task:"operate" brief:"" help:"Manage tokens that only read or only take backups (needs the admin token)."`

	Find        commands.FindCmd        `cmd:"" task:"repair" help:"Find anything by id, uid, name, event id, tag, URL or host."`
	DeadLetters commands.DeadLettersCmd `cmd:"" task:"repair" help:"List, replay and purge dead letters."`
	Jobs        commands.JobsCmd        `cmd:"" task:"repair" help:"Watch and cancel jobs: bulk operations in the background."`
	Check       offline.CheckCmd        `cmd:"" task:"repair" brief:"" help:"Verify a backup or a stopped server's data directory. Read-only."`
	Restore     offline.RestoreCmd      `cmd:"" task:"repair" brief:"" help:"Create a data directory from a backup."`
	Activate    commands.ActivateCmd    `cmd:"" task:"repair" brief:"" help:"Let a restored copy deliver (needs the admin token)."`
	Salvage     offline.SalvageCmd      `cmd:"" task:"repair" brief:"" help:"Recover the readable data from a directory with a damaged log."`

	SignatureFormat commands.SignatureFormatCmd `cmd:"" help:"Sign requests in your own format too, or in that of Stripe, GitHub or Shopify."`
	Servers         servers.Cmd                 `cmd:"" help:"Copy settings to another server, and move an application there (needs the admin tokens)."`
	Health          commands.HealthCmd          `cmd:"" help:"Check whether a server is ready, for container health checks."`
	Lineages        offline.LineagesCmd         `cmd:"" help:"List and delete the backup timelines (lineages) in a backup target."`
	Scrub           commands.ScrubCmd           `cmd:"" help:"Remove erased data from the disks now (needs the admin token)."`
	EncryptionKey   offline.EncryptionKeyCmd    `cmd:"" help:"Generate a master key for --encryption-key-file."`
	Completion      completionCmd               `cmd:"" help:"Print a completion script for bash, zsh or fish."`
	Version         version.Cmd                 `cmd:"" help:"Print the version."`
}

// tasks are the headings of the overview that "harepost --help" prints.
var tasks = []cmdline.Task{
	{Tag: "start", Title: "Get started"},
	{Tag: "send", Title: "Send to a URL"},
	{Tag: "customers", Title: "Send to your customers' endpoints"},
	{Tag: "receive", Title: "Receive webhooks"},
	{Tag: "operate", Title: "Operate the server"},
	{Tag: "repair", Title: "Find and repair failures"},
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
