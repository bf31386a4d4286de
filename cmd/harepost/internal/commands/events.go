package commands

import (
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
)

// EventsCmd implements "harepost events".
type EventsCmd struct {
	Test eventsTestCmd `cmd:"" help:"Send one operator event to the server's --events-url, and print the result."`
}

type eventsTestCmd struct {
	remote.AdminFlags `embed:""`
}

// testEventWait is well above the timeout of the event's one attempt.
const testEventWait = 30 * time.Second

// Help returns the text that kong shows below the usage line.
func (c *eventsTestCmd) Help() string {
	return `Exit status: 0 if the receiver has accepted the event, 6 if it has not, 7 if the attempt has not ended within 30 seconds.`
}

// ProvideSession returns a session that also reads the deliveries of the operator's account.
func (c *eventsTestCmd) ProvideSession() (*remote.Session, error) { return c.DialOperatorAccount() }

// Run sends the event, and waits for its attempt.
func (c *eventsTestCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	d := client.Delivery{Status: engine.StatusQueued.String()}
	if err := api.Call(sh.Ctx, http.MethodPost, remote.At("/v1/events/test"), nil, &d); err != nil {
		return err
	}
	wait := waitFlags{WaitTimeout: testEventWait}
	d, err := wait.await(sh.Ctx, api.Client, d)
	return wait.report(c.Flags, d, err, func() error { return view.Of(printTestEvent).Print(sh, api, d) })
}

// printTestEvent leaves out the path of the URL, which for a chat is its secret.
func printTestEvent(sh *terminal.Shell, d client.Delivery) {
	if len(d.Attempts) == 0 {
		return
	}
	p, host := terminal.PainterFor(sh.Out), terminal.Printable(weburl.WithoutPaths(d.Target))
	if d.Status == engine.StatusDelivered.String() {
		fmt.Fprintf(sh.Out, "%s: %s has accepted the test event. Check that a person can see it there.\n", p.Status(d.Status), host)
		return
	}
	fmt.Fprintf(sh.Out, "%s: the test event has not reached %s, so alerts would not either.\n\n", p.Red("failed"), host)
	printAttempts(sh.Out, p, "", d)
	printLastResponse(sh.Out, p, d.Attempts[len(d.Attempts)-1])
	fmt.Fprintf(sh.Out, "\n%s\n", p.Dim("Fix the receiver, or restart the server with another --events-url. A URL of Discord must end with /slack."))
}
