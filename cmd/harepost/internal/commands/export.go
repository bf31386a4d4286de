package commands

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

type deliveriesExportCmd struct {
	remote.AccountFlags `embed:""`
	EndedSince          flagvalue.Moment `name:"ended-since" placeholder:"TIME" help:"Only deliveries that ended at or after this time: 2026-06-10T14:00:00Z, 2026-06-10, or 90m for 90 minutes ago."`
	EndedUntil          flagvalue.Moment `name:"ended-until" placeholder:"TIME" help:"Only deliveries that ended before this time. Default: now."`
	IncludePayload      bool             `name:"include-payload" help:"Add the headers, bodies and responses. It needs payload access, and the audit trail records it."`
	Cursor              string           `name:"cursor" placeholder:"ID" help:"Continue an export that was cut off, after the queue_id in its last line."`
	filterFlags         `embed:"" set:"statuses=delivered, rejected, dead_letter, canceled; or dead for rejected and dead_letter"`
}

// Help returns the text that kong shows below the usage line.
func (c *deliveriesExportCmd) Help() string {
	return `Writes one JSON object per line to the standard output, in the order of acceptance. Periods that meet miss no delivery and share none. A delivery that ends again after a replay appears again, in that later period.

If retention or --max-data-bytes has deleted a part of the period after --ended-since or --since, the command writes the rest, and fails. Close to the time of deleted deliveries, it may fail although none is missing. It does not report purged dead letters, nor what a release before 0.12.0 has deleted. If the export is cut off, it fails too, and prints how to continue.

It works through any node of a cluster, and a slow reader holds no space on the server's disk.`
}

// Run writes the export.
func (c *deliveriesExportCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	now := time.Now()
	x := client.Export{Filter: c.filter(now), EndedSince: c.EndedSince.Ago(now), EndedUntil: c.EndedUntil.Ago(now), IncludePayload: c.IncludePayload}
	x.Filter.Cursor = c.Cursor
	lastID, err := api.Export(sh.Ctx, x, sh.Out)
	if refusal, ok := errors.AsType[*client.Error](err); err != nil && lastID != "" && (!ok || refusal.Status != http.StatusGone) {
		fmt.Fprintf(sh.Err, "To append the rest, run: %s\n", c.continuation(&x, lastID, now))
	}
	return c.Explain(err)
}

// continuation returns the command that continues an export. Its times are absolute.
func (c *deliveriesExportCmd) continuation(x *client.Export, lastID string, now time.Time) string {
	command := "harepost deliveries export" + c.AccountFlag() + c.asArguments(now)
	if !x.EndedSince.IsZero() {
		command += " --ended-since " + x.EndedSince.UTC().Format(time.RFC3339Nano)
	}
	command += " --ended-until " + cmp.Or(x.EndedUntil, now).UTC().Format(time.RFC3339Nano)
	if c.IncludePayload {
		command += " --include-payload"
	}
	return command + " --cursor " + terminal.Word(lastID)
}
