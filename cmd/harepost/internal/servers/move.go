package servers

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/sviximport"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

type moveCmd struct {
	pairFlags `embed:""`
	App       string `arg:"" help:"Application id (app_...) or uid."`
	AccountID string `name:"account-id" env:"HAREPOST_ACCOUNT_ID" placeholder:"ACCOUNT" help:"Its account's id or name on --url, if that has several. --to-url needs one of the same name."`

	Secrets       string        `name:"secrets" placeholder:"FILE" help:"JSON file with the values that the API hides, or - for standard input."`
	Prepare       bool          `name:"prepare" help:"Only copy, so that you can switch your publishers before the old server refuses messages."`
	Overwrite     bool          `name:"overwrite" help:"Replace a copy that already accepts messages, to copy changes since --prepare."`
	AcceptRefused bool          `name:"accept-refused" help:"Let the old server deliver the messages that its sources have refused since the move."`
	Wait          time.Duration `name:"wait" default:"10m" help:"How long to wait for the old server's sources, and for its endpoints to drain."`
}

// moveRetries bridge a change of leader.
const moveRetries = 5

// Help returns the text that kong shows below the usage line.
func (c *moveCmd) Help() string {
	return `The application is copied with its endpoints, secrets and settings. The old server then refuses its new messages, finishes its pending deliveries and keeps its history. On the new server, ordered endpoints and those with a refresh token are paused until the old one has drained them.

Inboxes cannot be moved. A polling endpoint's token, unread messages and positions are not copied, so let its consumers finish at the old server. Put values that the API hides, such as an Authorization header, into --secrets. If a provider replaces a refresh token at each use, put a new one there.

To move back, run the command in the other direction. To only let the old server accept messages again, run "harepost apps update APP --moved-to ''" there. Until you delete the application there, old portal links can still read and replay. Messages from --accept-refused can reach an ordered endpoint after newer ones.

Nothing is deleted. The old server continues as before until the copy is whole; what is missing is listed, and the exit status is 1. --secrets takes the same file as "harepost import svix". To continue a move, run it again.`
}

// Validate checks the flags that do not go together.
func (c *moveCmd) Validate() error {
	if c.Wait < 0 {
		return fmt.Errorf("--wait must be 0 or more, not %s", c.Wait)
	}
	if c.Prepare && c.AcceptRefused {
		return errors.New("--accept-refused belongs to the run after --prepare: give one of the two")
	}
	return nil
}

// Run moves the application, and prints how far it has come even after an error.
func (c *moveCmd) Run(sh *terminal.Shell) (err error) {
	o := sviximport.MoveOptions{App: c.App, Prepare: c.Prepare, Overwrite: c.Overwrite, AcceptRefused: c.AcceptRefused, Wait: c.Wait}
	if o.Secrets, err = sviximport.ReadSecrets(sh, c.Secrets); err != nil {
		return err
	}
	from, to, err := c.connect(sh)
	if err != nil {
		return err
	}
	defer from.close()
	defer to.close()
	ref := c.AccountID
	if ref == "" && len(from.accounts) != 1 {
		return exit.Usagef("%s has %d accounts: name the application's with --account-id", from, len(from.accounts))
	} else if ref == "" {
		ref = from.accounts[0].AccountID
	}
	for _, side := range []struct {
		*server
		into *sviximport.Server
	}{{from, &o.From}, {to, &o.To}} {
		found, err := side.find(ref)
		if err != nil {
			return err
		}
		a, err := side.open(found.AccountID)
		if err != nil {
			return err
		}
		defer a.close()
		a.fanOut.Retries, ref = moveRetries, found.Name
		*side.into = sviximport.Server{
			Name: strings.TrimRight(side.String(), "/"), Account: found.AccountID, FanOut: a.fanOut, API: a.Client, Admin: side.admin.Client,
		}
	}
	o.Progress = moveProgress(sh)

	result, err := sviximport.Move(sh.Ctx, o)
	if c.JSON {
		if err := terminal.PrintJSON(sh.Out, result); err != nil {
			return err
		}
	} else if result.App != "" && (err == nil || result.Stage != sviximport.Copying) {
		c.print(sh, &result, &o)
	}
	switch _, isOld := errors.AsType[sviximport.SourceError](err); {
	case err != nil && sh.Ctx.Err() != nil:
		return exit.ErrInterrupted
	case errors.Is(err, sviximport.ErrCannotMove):
		return exit.With(exit.Conflict, err)
	case isOld:
		return from.explain(err)
	case err != nil:
		return to.explain(err)
	case len(result.Problems) > 0:
		return fmt.Errorf("the move is not finished: %s your attention", phrase.Plural(len(result.Problems), "problem needs", "problems need"))
	}
	return nil
}

// moveProgress returns a function that prints each step, and a wait at most every five seconds.
func moveProgress(sh *terminal.Shell) func(string, bool) {
	var last time.Time
	return func(text string, isWait bool) {
		if isWait && time.Since(last) < 5*time.Second {
			return
		} else if isWait {
			text, last = "waiting: "+text, time.Now()
		}
		fmt.Fprintln(sh.Err, terminal.Printable(text))
	}
}

func (c *moveCmd) print(sh *terminal.Shell, r *sviximport.MoveResult, o *sviximport.MoveOptions) {
	sviximport.PrintProblems(sh, r.Problems)
	var text string
	switch r.Stage {
	case sviximport.Copying:
		text = fmt.Sprintf("%s is still on %s. Unless they say otherwise, the commands above are for %s.", c.App, o.From.Name, o.To.Name)
	case sviximport.Prepared:
		text = fmt.Sprintf("Both servers accept the messages of %s. Send them to %s, then run this command without --prepare.", c.App, o.To.Name)
	case sviximport.Draining:
		text = fmt.Sprintf("Only %s accepts the messages of %s. Run this command again to finish the move.", o.To.Name, c.App)
	default:
		text = fmt.Sprintf("%s has moved to %s. %s keeps its history, and has %s to finish.", c.App, o.To.Name, o.From.Name, phrase.Plural(r.Pending, "delivery", "deliveries"))
	}
	if len(r.Held) > 0 {
		text += " Until then the new server keeps the messages for " + strings.Join(r.Held, ", ") + "."
	}
	fmt.Fprintln(sh.Out, terminal.Printable(text))
}
