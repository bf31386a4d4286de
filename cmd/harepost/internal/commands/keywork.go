package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/phrase"
)

// keyWork is the work that outlives a revoked key.
type keyWork struct {
	schedules, queues []string // their ids and names
	pending, dead     int64
	warnings          []string
}

func findKeyWork(ctx context.Context, api *remote.Session, id string) (w keyWork, err error) {
	queues, warnings, err := api.QueuesOfKey(ctx, id)
	w.warnings = warnings
	if err != nil || len(warnings) > 0 { // the server does not record keys
		return w, err
	}
	for _, q := range queues {
		w.queues = append(w.queues, q.Name)
	}
	for s, err := range apicall.Items("", func(cursor string) ([]client.Schedule, *string, error) {
		page, err := api.SchedulesOfKey(ctx, id, client.MaxPage, cursor)
		return page.Data, page.NextCursor, err
	}) {
		if err != nil {
			return w, err
		}
		w.schedules = append(w.schedules, s.ID)
	}
	count := func(start func(context.Context, client.Bulk) (client.Job, error)) (int64, error) {
		job, err := start(ctx, client.Bulk{Filter: client.Filter{KeyID: id}, DryRun: true})
		return *cmp.Or(job.Matched, new(int64)), err
	}
	if w.pending, err = count(api.CancelAll); err == nil {
		w.dead, err = count(api.Purge)
	}
	return w, err
}

// printKeyWork prints what is left of a revoked key's work to standard error, with the commands that
// list and end it. Schedules come first, because they add deliveries, and queues last, because they
// must be empty. A failure is only a warning, since the key is revoked.
func printKeyWork(sh *terminal.Shell, api *remote.Session, id, accountFlag string) {
	w, err := findKeyWork(sh.Ctx, api, id)
	filter := " --key-id " + terminal.Word(id)
	commands := func(title string, list ...string) {
		fmt.Fprintf(sh.Err, "%s:\n  harepost %s%s\n", title, strings.Join(list, accountFlag+"\n  harepost "), accountFlag)
	}
	schedules, deliveries, queues := "schedules list"+filter, "deliveries list --status pending"+filter, "queues list"+filter
	cancel, dead, purge := "deliveries cancel"+filter, "dead-letters list"+filter, "dead-letters purge"+filter
	switch {
	case errors.Is(err, client.ErrUnauthorized):
		commands("What the key created stays active. With another key, list it and cancel what you do not want", schedules, deliveries, cancel, dead, purge, queues)
	case err != nil:
		view.Warn(sh, "what the key created could not be counted: "+err.Error())
		commands("What the key created stays active. List it, and cancel what you do not want", schedules, deliveries, cancel, dead, purge, queues)
	case len(w.warnings) > 0:
		view.Warn(sh, "what the key created stays active, but cannot be listed: "+w.warnings[0])
	case len(w.schedules)+len(w.queues) == 0 && w.pending+w.dead == 0:
		fmt.Fprintln(sh.Err, "No schedule, pending delivery, dead letter or queue names it.")
	default:
		fmt.Fprintln(sh.Err, "What the key created stays active. If you do not want that, list and end it in this order.")
		if n := int64(len(w.schedules)); n > 0 {
			commands(phrase.Plural(n, "schedule", "schedules"), append([]string{schedules}, deletions("schedules", "ID", w.schedules)...)...)
		}
		if w.pending > 0 {
			commands(phrase.Plural(w.pending, "pending delivery", "pending deliveries"), deliveries, cancel)
		}
		if w.dead > 0 {
			commands(phrase.Plural(w.dead, "dead letter", "dead letters")+", which can block an order or be replayed", dead, purge)
		}
		if n := int64(len(w.queues)); n > 0 {
			commands(phrase.Plural(n, "queue", "queues")+", which other keys may use too", append([]string{queues}, deletions("queues", "NAME", w.queues)...)...)
		}
		if w.pending+w.dead > 0 {
			fmt.Fprintln(sh.Err, "An endpoint's recovery sends a canceled or failed message again, unless you expunge it: harepost messages expunge APP MESSAGE")
		}
	}
}

// maxDeletions is the number of objects up to which each gets its own command.
const maxDeletions = 5

// deletions returns the commands that delete objects, or one with a placeholder if they are many.
func deletions(command, placeholder string, names []string) (list []string) {
	if len(names) > maxDeletions {
		return []string{command + " delete " + placeholder}
	}
	for _, name := range names {
		if strings.HasPrefix(name, "-") { // it would be read as a flag
			return []string{command + " delete " + placeholder}
		}
		list = append(list, command+" delete "+terminal.Word(name))
	}
	return list
}
