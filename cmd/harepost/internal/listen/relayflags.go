package listen

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"os/user"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/provider"
	"github.com/harepost/harepost/internal/weburl"
)

// relayFlags holds the flags with which the command reads a server's messages.
type relayFlags struct {
	App         string           `name:"app" names:"application" placeholder:"APP" help:"Forward the messages of the application with this id, uid or name."`
	Inbox       string           `name:"inbox" placeholder:"NAME" help:"Forward the requests that this inbox receives. Those that it has verified are signed in the provider's format; for Discord and SendGrid, the command prints a public key."`
	Token       string           `name:"token" placeholder:"TOKEN" help:"Instead of an API key and --app: a portal's link or token, or a polling endpoint's auto_v1_ token. Prefer the environment variable: other users can see command lines."`
	ForwardTo   string           `name:"forward-to" placeholder:"URL" help:"Where to post each message: localhost:3000/hook, a port such as 3000, or a whole URL."`
	SkipVerify  bool             `name:"skip-verify" help:"Accept any certificate of --forward-to, such as a self-signed one."`
	Events      []string         `name:"events" sep:"," placeholder:"TYPE" help:"Forward only these event types, and skip the others, also for later runs. Names must match exactly, but for an inbox, pull_request includes pull_request.opened."`
	Since       flagvalue.Moment `name:"since" placeholder:"TIME" help:"Go back to this time, such as 1h or 2026-06-10T14:30:00Z. Older messages that wait are not skipped. Up to 10,000 messages may be from before anyone's first run; after Ctrl-C, those are not resumed."`
	Consumer    string           `name:"consumer" placeholder:"NAME" help:"The name under which the server keeps the position. Two runs at once need different names. At 100 consumers, a new one replaces one that has been idle for a week. Default: your user name, and a hash of your host name."`
	PrintSecret bool             `name:"print-secret" help:"Print only the signing secret, and exit. Messages are kept for the consumer from then on."`
	Replay      string           `name:"replay" placeholder:"MSG" help:"Post the message with this id once, and exit. The position stays."`

	remote.AccountFlags `embed:""`

	token *token   // nil with an API key or the admin token
	given []string // the names of the flags on the command line

	formerConsumer string // the default of release 0.4.0, unless --consumer is given
}

func (f *relayFlags) isGiven(flag string) bool { return slices.Contains(f.given, flag) }

// relays reports whether the command is a relay. A token in the environment alone does not make it one.
func (f *relayFlags) relays() bool {
	return f.App+f.Inbox+f.ForwardTo+f.Replay != "" || f.PrintSecret || slices.ContainsFunc([]string{"app", "inbox", "token"}, f.isGiven)
}

// AroundRun implements cmdline.Wrapper. A receiver calls no server, whatever the variables say.
func (c *Cmd) AroundRun(sh *terminal.Shell, parsed *kong.Context, run func() error) error {
	var flags []*kong.Flag
	for _, p := range parsed.Path {
		if p.Flag != nil {
			flags, c.given = append(flags, p.Flag), append(c.given, p.Flag.Name)
		}
	}
	for _, f := range flags {
		if err := checkGiven(f, c.relays()); err != nil {
			return err
		}
	}
	if !c.relays() {
		return run()
	}
	if err := c.check(); err != nil {
		return err
	}
	if c.App+c.Inbox != "" {
		return c.AccountFlags.AroundRun(sh, parsed, run)
	}
	t, err := parseToken(c.Token)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	c.token, c.APIKey, c.AccountID = &t, t.Bearer, ""
	if t.Server != "" && !c.isGiven("url") {
		c.URL = t.Server
	}
	return run()
}

// checkGiven rejects a flag that would have no effect. Only the relay's flags have a group.
func checkGiven(f *kong.Flag, relays bool) error {
	switch {
	case f.Name == "json" || f.Name == "count":
	case relays && f.Name == "forward":
		return exit.Usagef("--forward is for requests that arrive at --addr: use --forward-to for a server's messages")
	case relays && f.Group == nil:
		return exit.Usagef("--%s is for requests that arrive at --addr, and has no effect on a server's messages: leave it out", f.Name)
	case !relays && f.Group != nil:
		return exit.Usagef("--%s is for a server's messages: add --forward-to, and --app, --inbox or --token", f.Name)
	case f.Group != nil && f.Target.String() == "":
		return exit.Usagef("--%s must not be empty", f.Name)
	}
	return nil
}

var consumerName = regexp.MustCompile(`^[\w.:+-]{1,256}$`)

// check rejects conflicting flags, and completes the others.
func (f *relayFlags) check() error {
	conflicts := [][2]string{
		{"token", "app"}, {"token", "inbox"}, {"token", "api-key"}, {"token", "account-id"},
		{"replay", "since"}, {"replay", "events"}, {"replay", "count"}, {"print-secret", "replay"}, {"print-secret", "since"},
	}
	for _, pair := range conflicts {
		if f.isGiven(pair[0]) && f.isGiven(pair[1]) {
			return exit.Usagef("--%s cannot be combined with --%s: leave one out", pair[0], pair[1])
		}
	}
	if f.Consumer == "" {
		f.Consumer, f.formerConsumer = defaultConsumer()
	}
	switch now := time.Now(); {
	case f.App != "" && f.Inbox != "":
		return exit.Usagef("--app cannot be combined with --inbox: run the command once for each")
	case f.App+f.Inbox+f.Token == "":
		return exit.Usagef("say whose messages to forward, with --app, --inbox or --token; for requests that arrive at --addr, use --forward")
	case f.ForwardTo == "" && !f.PrintSecret:
		return exit.Usagef("say where to post the messages, such as --forward-to localhost:3000/hook")
	case !consumerName.MatchString(f.Consumer) || weburl.ChangesPath(f.Consumer):
		return exit.Usagef("--consumer %.40q must be 1 to 256 letters, digits, '-', '_', '.', ':' or '+', and not only dots", f.Consumer)
	case f.Since.Ago(now).After(now):
		return exit.Usagef("--since %s is in the future: give an earlier time, or a duration such as 1h", f.Since.Ago(now).Format(time.RFC3339))
	case f.isGiven("events") && len(f.Events) == 0:
		return exit.Usagef("--events must not be empty")
	}
	for i, name := range f.Events {
		if name = pasted.Trim(name); name == "" || strings.Contains(name, "*") {
			return exit.Usagef("--events %q is no event type: give names without *, or leave the flag out for all", name)
		}
		f.Events[i] = provider.TypeName(name)
	}
	return nil
}

// defaultConsumer returns a legal name for this user on this machine. It omits the host's domain,
// which changes with a laptop's network. Customers can list consumers, so the host is only in former.
func defaultConsumer() (current, former string) {
	name := cmp.Or(os.Getenv("USER"), "user")
	if u, err := user.Current(); err == nil {
		name = u.Username[strings.LastIndexByte(u.Username, '\\')+1:] // Windows adds the domain
	}
	host, _ := os.Hostname() // the user's name remains
	host, _, _ = strings.Cut(host, ".")
	sum := sha256.Sum256([]byte(host))
	return provider.EventID(fmt.Sprintf("%s.%x", name, sum[:4])), provider.EventID(name + "." + host)
}

// replayCommand returns the command that posts a message again. It has no credential.
func (f *relayFlags) replayCommand(id string) string {
	text := "harepost listen"
	add := func(applies bool, flag, value string) {
		if applies {
			text += fmt.Sprintf(" --%s %s", flag, terminal.Word(value))
		}
	}
	add(f.App != "", "app", f.App)
	add(f.Inbox != "", "inbox", f.Inbox)
	add(f.isGiven("token"), "token", "TOKEN")
	add(f.isGiven("url"), "url", weburl.Mask(f.URL))
	add(f.isGiven("tls-ca"), "tls-ca", f.CAFile)
	add(f.isGiven("account-id"), "account-id", f.AccountID)
	add(true, "forward-to", f.ForwardTo)
	if f.SkipVerify {
		text += " --skip-verify"
	}
	add(true, "replay", id)
	return text
}
