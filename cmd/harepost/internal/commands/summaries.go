package commands

import (
	"io"
	"strconv"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// summaryView returns the table of deliveries, of one account or of all.
func summaryView(withAccounts bool) view.View[client.Summary] {
	return view.View[client.Summary]{
		Columns:  []string{"QUEUE_ID", "STATUS", "LAST", "ATTEMPTS", "UPDATED", "ACCOUNT", "TARGET"},
		Optional: []string{"UPDATED", "ATTEMPTS", "LAST"},
		Row:      summaryRow,
	}.WithColumn("ACCOUNT", withAccounts)
}

func summaryRow(p terminal.Painter, d client.Summary) []terminal.Cell {
	return []terminal.Cell{
		terminal.Plain(d.QueueID), terminal.Painted(d.Status, p.Status), terminal.Plain(lastResult(&d)),
		terminal.Plain(strconv.Itoa(d.Attempts)), terminal.Plain(terminal.TimeText(&d.UpdatedAt)),
		terminal.Plain(d.AccountName), terminal.Plain(customerPrefix(d.Customer) + d.Method + " " + d.Target),
	}
}

// lastResult returns the HTTP status of the last attempt, or the cause if that is another.
func lastResult(d *client.Summary) string {
	if d.Cause != "" && d.Cause != "http_status" {
		return d.Cause
	}
	return terminal.StatusText(d.LastStatus)
}

// customerPrefix returns the name with which a customer's URL is shown, or "" for nil.
func customerPrefix(c *client.Customer) string {
	if c == nil {
		return ""
	}
	return c.Application.Name + ": "
}

// PrintDeliveries prints deliveries as a table.
func PrintDeliveries(w io.Writer, p terminal.Painter, indent string, deliveries []client.Summary) {
	summaryView(false).Table(p, deliveries).Write(w, p, indent)
}
