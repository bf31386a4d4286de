package commands

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/phrase"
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

var queuesRoute = remote.At("/v1/queues")

var queueView = view.View[client.Queue]{
	Columns: []string{"QUEUE", "STATE", "LAG", "ACTIVE", "PARALLELISM", "KEY"},
	OnlyIf:  map[string]func(client.Queue) bool{"KEY": func(q client.Queue) bool { return q.KeyID != "" }},
	Row: func(_ terminal.Painter, q client.Queue) []terminal.Cell {
		state := "running"
		if q.Paused {
			state = "paused"
		}
		return terminal.Cells(q.Name, state, phrase.Count(q.Lag), strconv.Itoa(q.Active), strconv.Itoa(q.Parallelism), cmp.Or(q.KeyID, "-"))
	},
}

type queuesListCmd struct {
	remote.AccountFlags `embed:""`
	KeyID               flagvalue.Selector `name:"key-id" names:"key" placeholder:"KEY" help:"Only queues that this API key created: its name, or its id, which also works after its revocation."`
}

// Run lists the queues.
func (c *queuesListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if c.KeyID == "" {
		return queueView.List(sh, api, queuesRoute)
	}
	queues, warnings, err := api.QueuesOfKey(sh.Ctx, string(c.KeyID))
	if err != nil {
		return api.Explain(err)
	}
	view.Warn(sh, warnings...)
	return queueView.PrintList(sh, api, queues)
}

// queueArg names one of the account's queues.
type queueArg struct {
	remote.AccountFlags `embed:""`
	Queue               string `arg:"" names:"queue" help:"The queue's name, from queues list."`
}

func (c *queueArg) route() remote.Route { return queuesRoute.Object("queue", c.Queue) }

type queuesGetCmd struct {
	queueArg `embed:""`
}

// Run shows the queue.
func (c *queuesGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return queueView.Show(sh, api, http.MethodGet, c.route(), nil)
}

type queuesCreateCmd struct {
	remote.AccountFlags `embed:""`
	Name                string `arg:"" help:"A name of letters, digits, hyphens, underscores and dots."`
	Parallelism         *int   `name:"parallelism" placeholder:"N" help:"How many deliveries may be unfinished after their start, 1 to 100. Default: 1."`
	Paused              bool   `name:"paused" help:"Start no attempts until queues resume."`
}

// Run creates the queue.
func (c *queuesCreateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	in := struct {
		Name string `json:"name"`
		client.QueueChange
	}{Name: c.Name}
	if c.Parallelism != nil {
		if err := checkQueueParallelism(*c.Parallelism); err != nil {
			return err
		}
		in.Parallelism = *c.Parallelism
	}
	if c.Paused {
		in.Paused = &c.Paused
	}
	return queueView.Show(sh, api, http.MethodPost, queuesRoute, in)
}

// checkQueueParallelism also refuses 0, which the request would leave out.
func checkQueueParallelism(n int) error {
	if n < 1 || n > lane.MaxQueueParallelism {
		return exit.Usagef("--parallelism must be from 1 to %d, not %d", lane.MaxQueueParallelism, n)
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
	return queueView.Show(sh, api, http.MethodPatch, c.route(), client.QueueChange{Parallelism: c.Parallelism})
}

type queuesPauseCmd struct {
	queueArg `embed:""`
}

// Run pauses the queue.
func (c *queuesPauseCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return queueView.Show(sh, api, http.MethodPatch, c.route(), client.QueueChange{Paused: new(true)})
}

type queuesResumeCmd struct {
	queueArg `embed:""`
}

// Run resumes the queue.
func (c *queuesResumeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return queueView.Show(sh, api, http.MethodPatch, c.route(), client.QueueChange{Paused: new(false)})
}

type queuesDeleteCmd struct {
	queueArg `embed:""`
	Cancel   bool `name:"cancel" help:"Cancel the queue's pending deliveries first, in a job that continues after Ctrl-C."`
}

// Run deletes the queue.
func (c *queuesDeleteCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	route := c.route()
	if c.Cancel {
		route = route.Sub("?cancel=true")
	}
	err := view.Of(func(sh *terminal.Shell, result struct{ Canceled int64 }) {
		if result.Canceled == 0 {
			fmt.Fprintf(sh.Out, "%s is deleted\n", c.Queue)
		} else {
			fmt.Fprintf(sh.Out, "%s is deleted, and %s canceled\n", c.Queue, phrase.Plural(result.Canceled, "delivery is", "deliveries are"))
		}
	}).Show(sh, api, http.MethodDelete, route, nil)
	if errors.Is(err, client.ErrConflict) && !c.Cancel {
		return exit.With(exit.Conflict, fmt.Errorf("%s has pending deliveries: wait until its lag is 0, or cancel them with --cancel", c.Queue))
	}
	return err
}
