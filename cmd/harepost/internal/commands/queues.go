package commands

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/queue"
)

// QueuesCmd implements "harepost queues".
type QueuesCmd struct {
	List   queuesListCmd   `cmd:"" help:"List the account's queues with their lag."`
	Get    queuesGetCmd    `cmd:"" help:"Show one queue."`
	Create queuesCreateCmd `cmd:"" help:"Create a queue before its first send, or change it if it exists."`
	Set    queuesSetCmd    `cmd:"" help:"Change a queue's parallelism."`
	Pause  queuesPauseCmd  `cmd:"" help:"Start no attempts of a queue. Sends are still accepted."`
	Resume queuesResumeCmd `cmd:"" help:"Continue a paused queue."`
	Delete queuesDeleteCmd `cmd:"" help:"Delete an empty queue, or with --cancel any queue."`
}

type queuesListCmd struct {
	remote.AccountFlags `embed:""`
	KeyID               flagvalue.Selector `name:"key-id" names:"key" placeholder:"KEY" help:"Only queues that this API key created: its name, or its id, which also works after its revocation."`
}

// Run lists the queues.
func (c *queuesListCmd) Run(sh *terminal.Shell, api *remote.Session) (err error) {
	var queues []client.Queue
	var warnings []string
	if c.KeyID == "" {
		queues, err = api.Queues(sh.Ctx)
	} else {
		queues, warnings, err = api.QueuesOfKey(sh.Ctx, string(c.KeyID))
	}
	if err != nil {
		return c.Explain(err)
	}
	printWarnings(sh, warnings)
	return printQueues(sh, api, queues...)
}

func printQueues(sh *terminal.Shell, api *remote.Session, queues ...client.Queue) error {
	if api.JSON {
		return terminal.PrintJSON(sh.Out, api.Raw())
	}
	head := []string{"QUEUE", "STATE", "LAG", "ACTIVE", "PARALLELISM"}
	if slices.ContainsFunc(queues, func(q client.Queue) bool { return q.KeyID != "" }) {
		head = append(head, "KEY")
	}
	t := terminal.NewTable(head...)
	for _, q := range queues {
		state := "running"
		if q.Paused {
			state = "paused"
		}
		row := []terminal.Cell{
			terminal.Plain(q.Name), terminal.Plain(state), terminal.Plain(terminal.CountText(q.Lag)),
			terminal.Plain(strconv.Itoa(q.Active)), terminal.Plain(strconv.Itoa(q.Parallelism)), terminal.Plain(cmp.Or(q.KeyID, "-")),
		}
		t.Add(row[:len(head)]...)
	}
	t.Write(sh.Out, terminal.PainterFor(sh.Out), "")
	return nil
}

// queueArg names one of the account's queues.
type queueArg struct {
	remote.AccountFlags `embed:""`
	Queue               string `arg:"" names:"queue" help:"The queue's name, from queues list."`
}

func (c *queueArg) change(sh *terminal.Shell, api *remote.Session, change client.QueueChange) error {
	q, err := api.ChangeQueue(sh.Ctx, c.Queue, change)
	if err != nil {
		return c.ExplainFor("queue", c.Queue, err)
	}
	return printQueues(sh, api, q)
}

type queuesGetCmd struct {
	queueArg `embed:""`
}

// Run shows the queue.
func (c *queuesGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	q, err := api.Queue(sh.Ctx, c.Queue)
	if err != nil {
		return c.ExplainFor("queue", c.Queue, err)
	}
	return printQueues(sh, api, q)
}

type queuesCreateCmd struct {
	remote.AccountFlags `embed:""`
	Name                string `arg:"" help:"A name of letters, digits, hyphens, underscores and dots."`
	Parallelism         *int   `name:"parallelism" placeholder:"N" help:"How many deliveries may be unfinished after their start, 1 to 100. Default: 1."`
	Paused              bool   `name:"paused" help:"Start no attempts until queues resume."`
}

// Run creates the queue.
func (c *queuesCreateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	var settings client.QueueChange
	if c.Parallelism != nil {
		if err := checkQueueParallelism(*c.Parallelism); err != nil {
			return err
		}
		settings.Parallelism = *c.Parallelism
	}
	if c.Paused {
		settings.Paused = &c.Paused
	}
	q, err := api.CreateQueue(sh.Ctx, c.Name, settings)
	if err != nil {
		return c.Explain(err)
	}
	return printQueues(sh, api, q)
}

// checkQueueParallelism also refuses 0, which the client would leave out.
func checkQueueParallelism(n int) error {
	if n < 1 || n > queue.MaxParallelism {
		return exit.Usagef("--parallelism must be from 1 to %d, not %d", queue.MaxParallelism, n)
	}
	return nil
}

type queuesSetCmd struct {
	queueArg    `embed:""`
	Parallelism int `name:"parallelism" required:"" placeholder:"N" help:"How many deliveries may be unfinished after their start, 1 to 100."`
}

// Run changes the queue.
func (c *queuesSetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if err := checkQueueParallelism(c.Parallelism); err != nil {
		return err
	}
	return c.change(sh, api, client.QueueChange{Parallelism: c.Parallelism})
}

type queuesPauseCmd struct {
	queueArg `embed:""`
}

// Run pauses the queue.
func (c *queuesPauseCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return c.change(sh, api, client.QueueChange{Paused: new(true)})
}

type queuesResumeCmd struct {
	queueArg `embed:""`
}

// Run resumes the queue.
func (c *queuesResumeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return c.change(sh, api, client.QueueChange{Paused: new(false)})
}

type queuesDeleteCmd struct {
	queueArg `embed:""`
	Cancel   bool `name:"cancel" help:"Cancel the queue's pending deliveries first, in a job that continues after Ctrl-C."`
}

// Run deletes the queue.
func (c *queuesDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	canceled, err := api.DeleteQueue(sh.Ctx, c.Queue, c.Cancel)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusConflict && !c.Cancel {
		return exit.With(exit.Conflict, fmt.Errorf("%s has pending deliveries: wait until its lag is 0, or cancel them with --cancel", c.Queue))
	}
	if err != nil {
		return c.ExplainFor("queue", c.Queue, err)
	}
	if canceled == 0 {
		return api.Printf(sh.Out, "%s is deleted\n", c.Queue)
	}
	return api.Printf(sh.Out, "%s is deleted, and %s canceled\n", c.Queue, terminal.Plural(canceled, "delivery is", "deliveries are"))
}
