package commands

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// Most terminals have 80 columns.
func TestTableLeavesOutLessImportantColumns(t *testing.T) {
	deliveries := make([]client.Summary, 2)
	for i := range deliveries {
		deliveries[i] = client.Summary{QueueID: "hr_06h0nb0n4r000ey7c6ak1gjkk8", Status: "dead_letter", Method: "POST",
			Target: "https://your-app.com/webhooks/orders", UpdatedAt: time.Date(2026, 6, 10, 14, 22, 10, 0, time.Local)}
	}
	f := func(width int, want string) {
		t.Helper()
		var out bytes.Buffer
		tab := summaryView(false).Table(terminal.Painter(false), deliveries[:1])
		tab.WriteWithin(width, &out, terminal.Painter(false), "")
		tab = tab.Next()
		tab.Add(slices.Delete(summaryRow(terminal.Painter(false), deliveries[1]), 5, 6)...) // without the account
		tab.WriteWithin(width, &out, terminal.Painter(false), "")
		if out.String() != want {
			t.Errorf("within %d:\n%swant\n%s", width, out.String(), want)
		}
	}
	row := "hr_06h0nb0n4r000ey7c6ak1gjkk8  dead_letter  -     0         2026-06-10 14:22:10  POST https://your-app.com/webhooks/orders\n"
	f(0, "QUEUE_ID                       STATUS       LAST  ATTEMPTS  UPDATED              TARGET\n"+row+row)
	row = "hr_06h0nb0n4r000ey7c6ak1gjkk8  dead_letter  -     POST https://your-app.com/web…\n"
	f(80, "QUEUE_ID                       STATUS       LAST  TARGET\n"+row+row)
	row = "hr_06h0nb0n4r000ey7c6ak1gjkk8  dead_letter  POST https:…\n"
	f(56, "QUEUE_ID                       STATUS       TARGET\n"+row+row)
}
