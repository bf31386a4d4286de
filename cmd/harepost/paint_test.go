package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
)

func TestColumnsAlignWithColours(t *testing.T) {
	p := painter(true)
	tab := newTable("ID", "STATUS", "TARGET")
	tab.add(plain("ä"), painted("delivered", p.status), plain("x"))
	tab.add(plain("longer"), painted("rejected", p.status), plain("y"))
	tab.add(plain(""), painted("", p.status), plain("z"))
	var out strings.Builder
	tab.write(&out, p, "  ")
	bare := regexp.MustCompile(`\x1b\[[0-9;]*m`).ReplaceAllString(out.String(), "")
	want := "" +
		"  ID      STATUS     TARGET\n" +
		"  ä       delivered  x\n" +
		"  longer  rejected   y\n" +
		"                     z\n"
	if bare != want {
		t.Errorf("got\n%s\nwant\n%s", bare, want)
	}
	if bare == out.String() {
		t.Error("the output has no colours")
	}
}

func TestNoColourWithoutATerminal(t *testing.T) {
	var out strings.Builder
	p := painterFor(&out)
	if got := p.red("a") + p.bold("b") + p.status("delivered"); got != "abdelivered" {
		t.Errorf("%q", got)
	}
}

func TestDurationAndSizeFormatting(t *testing.T) {
	d := func(d time.Duration, want string) {
		t.Helper()
		if got := shortDuration(d); got != want {
			t.Errorf("%d: %q, want %q", d, got, want)
		}
	}
	d(0, "<1 ms")
	d(999*time.Microsecond, "<1 ms")
	d(time.Millisecond, "1 ms")
	d(999*time.Millisecond, "999 ms")
	d(1500*time.Millisecond, "1.5 s")
	d(90*time.Second, "1.5 min")
	d(13*time.Hour, "13.0 h")
	d(72*time.Hour, "3.0 days")
	b := func(n int64, want string) {
		t.Helper()
		if got := bytesText(n); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
	b(0, "0 B")
	b(1023, "1023 B")
	b(1536, "1.5 KiB")
	b(64<<20, "64.0 MiB")
	b(3<<29, "1.5 GiB")
}

// Lines are cut to the width of a terminal, but never in a pipe.
func TestTableFitsTerminalWidth(t *testing.T) {
	f := func(width int, want string) {
		t.Helper()
		tab := newTable("ID", "TARGET")
		tab.add(plain("a"), plain("https://your-app.com/a/long/way"))
		tab.add(plain("b"), plain("short"))
		var out bytes.Buffer
		tab.writeWithin(width, &out, painter(false), "")
		if out.String() != want {
			t.Errorf("within %d:\n%swant\n%s", width, out.String(), want)
		}
	}
	f(0, "ID  TARGET\na   https://your-app.com/a/long/way\nb   short\n")
	f(24, "ID  TARGET\na   https://your-app.co…\nb   short\n")
	f(5, "ID  TARGET\na   https://you…\nb   short\n")
}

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
		tab := newSummaryTable()
		addSummaries(tab, painter(false), deliveries[:1])
		tab.writeWithin(width, &out, painter(false), "")
		tab = tab.next()
		addSummaries(tab, painter(false), deliveries[1:])
		tab.writeWithin(width, &out, painter(false), "")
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

func TestTableKeepsColumnWidthsAcrossPages(t *testing.T) {
	tab := newTable("ID", "TARGET")
	tab.add(plain("a-long-one"), plain("x"))
	tab = tab.next()
	tab.add(plain("b"), plain("y"))
	var out bytes.Buffer
	tab.write(&out, painter(false), "")
	if out.String() != "b           y\n" {
		t.Errorf("%q", out.String())
	}
}
