package commands

import (
	"io"
	"strconv"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// A summaryLayout describes a table of deliveries.
type summaryLayout struct {
	accounts bool // it has a column for the account
}

func (l summaryLayout) newTable() *terminal.Table {
	head := []string{"QUEUE_ID", "STATUS", "LAST", "ATTEMPTS", "UPDATED"}
	if l.accounts {
		head = append(head, "ACCOUNT")
	}
	t := terminal.NewTable(append(head, "TARGET")...)
	t.Optional = []string{"UPDATED", "ATTEMPTS", "LAST"}
	return t
}

func (l summaryLayout) add(t *terminal.Table, p terminal.Painter, deliveries []client.Summary) {
	for _, d := range deliveries {
		row := []terminal.Cell{
			terminal.Plain(d.QueueID), terminal.Painted(d.Status, p.Status), terminal.Plain(lastResult(&d)),
			terminal.Plain(strconv.Itoa(d.Attempts)), terminal.Plain(terminal.TimeText(&d.UpdatedAt)),
		}
		if l.accounts {
			row = append(row, terminal.Plain(d.AccountName))
		}
		t.Add(append(row, terminal.Plain(customerPrefix(d.Customer)+d.Method+" "+d.Target))...)
	}
}

// lastResult returns the HTTP status of the last attempt, or the cause if that is another.
func lastResult(d *client.Summary) string {
	if d.Cause != "" && d.Cause != "http_status" {
		return d.Cause
	}
	return terminal.StatusText(d.LastStatus)
}

func (l summaryLayout) print(w io.Writer, p terminal.Painter, indent string, deliveries []client.Summary) {
	t := l.newTable()
	l.add(t, p, deliveries)
	t.Write(w, p, indent)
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
	summaryLayout{}.print(w, p, indent, deliveries)
}
