package svixcmd

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/nearest"
	"github.com/harepost/harepost/internal/phrase"
)

// ConsumersCmd implements "harepost consumers".
type ConsumersCmd struct {
	List   consumersListCmd   `cmd:"" help:"List a polling endpoint's consumers with their lag."`
	Seek   consumersSeekCmd   `cmd:"" help:"Move a consumer to a time, to read messages again or to skip them."`
	Delete consumersDeleteCmd `cmd:"" help:"Delete a consumer and its position."`
	Token  consumersTokenCmd  `cmd:"" help:"Print or rotate the token with which consumers poll an endpoint."`
}

// Help returns the text that kong shows below the usage line.
func (c *ConsumersCmd) Help() string {
	return `A polling endpoint is read instead of called: create one with "harepost endpoints create APP --polling". Each of its consumers has a name and its own position, and gets every message.`
}

// A consumer is a reader of a polling endpoint.
type consumer struct {
	Name                           string
	Waiting, Missed                int64
	OldestAt, DropsAt, ConfirmedAt time.Time
}

// A consumerList has all consumers of an endpoint.
type consumerList struct {
	Data   []consumer
	Stored int64 // the messages that a new one would get
}

// find returns the consumer with a name, or nil.
func (l *consumerList) find(name ref) *consumer {
	if i := slices.IndexFunc(l.Data, func(c consumer) bool { return c.Name == string(name) }); i >= 0 {
		return &l.Data[i]
	}
	return nil
}

func (l *consumerList) names() (names []string) {
	for _, c := range l.Data {
		names = append(names, c.Name)
	}
	return names
}

var consumerView = view.View[consumer]{
	Columns:  []string{"CONSUMER", "WAITING", "MISSED", "OLDEST", "KEPT UNTIL", "LAST COMMIT"},
	Optional: []string{"OLDEST", "KEPT UNTIL"},
	Row: func(_ terminal.Painter, c consumer) []terminal.Cell {
		return []terminal.Cell{
			cell(c.Name), cell(phrase.Count(c.Waiting)), cell(phrase.Count(c.Missed)), timeCell(c.OldestAt), timeCell(c.DropsAt), timeCell(c.ConfirmedAt),
		}
	},
}

func (e endpointArgs) consumersRoute() remote.Route {
	return e.appRoute().Sub("/polling-endpoint").Item(string(e.Endpoint)).Sub("/consumer")
}

func (e endpointArgs) readConsumers(sh *terminal.Shell, api *remote.Session) (list consumerList, err error) {
	err = api.Explain(api.Get(sh.Ctx, e.consumersRoute().Path, &list))
	return list, err
}

type consumersListCmd struct {
	endpointArgs `embed:""`
}

// Help returns the text that kong shows below the usage line.
func (c *consumersListCmd) Help() string {
	return `WAITING counts the messages that a consumer has not confirmed. After KEPT UNTIL, retention may drop the oldest of them; MISSED counts those that it has dropped. A consumer is listed from its first poll that returns a message.`
}

// Run lists the consumers.
func (c *consumersListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return view.Of(func(sh *terminal.Shell, list consumerList) {
		consumerView.PrintTable(sh, list.Data)
		if len(list.Data) == 0 {
			fmt.Fprintf(sh.Err, "There is no consumer yet. The first would get %s, with the token from: %s\n",
				phrase.Plural(list.Stored, "message", "messages"), c.command("consumers token", c.App, c.Endpoint))
		}
	}).Show(sh, api, http.MethodGet, c.consumersRoute(), nil)
}

// consumerArgs holds the connection flags and the arguments that name a consumer.
type consumerArgs struct {
	endpointArgs `embed:""`
	Consumer     ref `arg:"" help:"The consumer's name, from consumers list."`
}

// notFound returns the error for a consumer that the endpoint lacks. advice continues its text.
func (c consumerArgs) notFound(advice string) error {
	return exit.With(exit.NotFound, fmt.Errorf("no consumer of %s has the name %q%s", c.Endpoint, c.Consumer, advice))
}

type consumersSeekCmd struct {
	consumerArgs `embed:""`
	Since        flagvalue.Moment `name:"since" required:"" placeholder:"TIME" help:"It next gets the messages from this time on: a time, or a duration before now such as 1h."`
	Create       bool             `name:"create" help:"Create a missing consumer even if its name looks like a mistyped one."`
}

// Help returns the text that kong shows below the usage line.
func (c *consumersSeekCmd) Help() string {
	return `The consumer gets later messages again, even if it has confirmed them, and skips earlier ones. A missing consumer is created.`
}

// Run moves the consumer, and prints its new lag.
func (c *consumersSeekCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	before, err := c.readConsumers(sh, api)
	if err != nil {
		return err
	}
	done, since := "moved to", c.Since.Ago(time.Now())
	if before.find(c.Consumer) == nil {
		if near := nearest.Mistyped(string(c.Consumer), before.names()); len(near) > 0 && !c.Create {
			return c.notFound(nearest.Question(near) + " To create it, add --create")
		}
		done = "created at"
	}
	route := c.appRoute().Sub("/poller").Item(string(c.Endpoint)).Sub("/consumer").Item(string(c.Consumer)).Sub("/seek")
	return view.Of(func(sh *terminal.Shell, _ struct{}) {
		text := fmt.Sprintf("%s is %s %s", c.Consumer, done, terminal.TimeText(&since))
		if after, _ := c.readConsumers(sh, api); after.find(c.Consumer) != nil { // the move has succeeded either way
			text += ", and " + phrase.Plural(after.find(c.Consumer).Waiting, "message waits", "messages wait")
			if old, now := before.find(c.Consumer), after.find(c.Consumer); old != nil && old.Waiting > now.Waiting {
				view.Warn(sh, "that is forward, and skips "+phrase.Plural(old.Waiting-now.Waiting, "unread message", "unread messages")+": seek to an earlier time to undo it")
			}
		}
		fmt.Fprintln(sh.Out, terminal.Printable(text))
	}).Show(sh, api, http.MethodPost, route, fields{"after": since.UTC()})
}

type consumersDeleteCmd struct {
	consumerArgs `embed:""`
	confirmFlags `embed:""`
}

// Run deletes the consumer after the user has confirmed it.
func (c *consumersDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	list, err := c.readConsumers(sh, api)
	if err != nil {
		return err
	}
	if list.find(c.Consumer) == nil {
		return c.notFound(cmp.Or(nearest.Question(nearest.Names(string(c.Consumer), list.names())), "; run: "+c.command("consumers list", c.App, c.Endpoint)))
	}
	if err := c.confirm(sh, "This would delete the position of %s. If it polled again, it could get all %s again.",
		c.Consumer, phrase.Plural(list.Stored, "stored message", "stored messages")); err != nil {
		return err
	}
	return view.Line("%s is deleted", c.Consumer).Show(sh, api, http.MethodDelete, c.consumersRoute().Item(string(c.Consumer)), nil)
}

type consumersTokenCmd struct {
	endpointArgs `embed:""`
	AutoConfig   bool          `name:"auto-config" help:"Print the form for Svix's AutoConfigConsumer and harepost listen --token, which also has the server's URL and the signing secret."`
	Rotate       bool          `name:"rotate" help:"Replace the token, and print the new one."`
	Grace        time.Duration `name:"grace" default:"5m" help:"How long the old token keeps working after --rotate, in whole seconds up to 7d. Use 0s if it has leaked."`
}

// Help returns the text that kong shows below the usage line.
func (c *consumersTokenCmd) Help() string {
	return `The token can poll this endpoint and move its consumers, and do nothing else.`
}

// Run prints only the token to standard output, so that scripts can capture it.
func (c *consumersTokenCmd) Run(sh *terminal.Shell, api *remote.Session, parsed *kong.Context) error {
	route := svixRoute("/auth/app").Item(string(c.App)).Sub("/poller").Item(string(c.Endpoint)).Sub("/token")
	v := view.Of(func(sh *terminal.Shell, t struct{ Token, AutoConfigToken string }) {
		if c.AutoConfig {
			t.Token = t.AutoConfigToken
		}
		fmt.Fprintln(sh.Out, terminal.Printable(t.Token))
		if c.Rotate && c.Grace > 0 {
			fmt.Fprintf(sh.Err, "The old token works for %s more. Update the consumers before then.\n", phrase.Duration(c.Grace))
		}
	})
	if !c.Rotate && remote.IsGiven(parsed, "grace") {
		return exit.Usagef("--grace requires --rotate")
	} else if !c.Rotate {
		return v.Show(sh, api, http.MethodGet, route, nil)
	}
	grace, err := graceSeconds(c.Grace)
	if err != nil {
		return err
	}
	return v.Show(sh, api, http.MethodPost, route.Sub("/rotate"), fields{"oldTokenExpiry": grace})
}

// printReceipts prints the polling endpoints of the message, and whether each consumer has confirmed it.
func (m messageArgs) printReceipts(sh *terminal.Shell, api *remote.Session) error {
	var list struct {
		Data []struct {
			EndpointID string
			Consumers  []struct {
				Name      string
				Confirmed bool
			}
		}
	}
	if err := api.Get(sh.Ctx, m.messageRoute().Sub("/consumer").Path, &list); err != nil {
		return api.Explain(err)
	}
	for _, e := range list.Data {
		terminal.PrintField(sh, "endpoint", e.EndpointID+"  "+pollingText)
		if len(e.Consumers) == 0 {
			terminal.PrintField(sh, "", "it has no consumer")
		}
		for _, c := range e.Consumers {
			if c.Confirmed {
				terminal.PrintField(sh, "", "confirmed by "+c.Name)
			} else {
				terminal.PrintField(sh, "", "not yet confirmed by "+c.Name)
			}
		}
	}
	return nil
}
