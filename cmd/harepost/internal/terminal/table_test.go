package terminal

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
)

func TestColumnsAlignWithColours(t *testing.T) {
	p := Painter(true)
	tab := NewTable("ID", "STATUS", "TARGET")
	tab.Add(Plain("ä"), Painted("delivered", p.Status), Plain("x"))
	tab.Add(Plain("longer"), Painted("rejected", p.Status), Plain("y"))
	tab.Add(Plain(""), Painted("", p.Status), Plain("z"))
	var out strings.Builder
	tab.Write(&out, p, "  ")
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

// Lines are cut to the width of a terminal, but never in a pipe.
func TestTableFitsTerminalWidth(t *testing.T) {
	f := func(width int, want string) {
		t.Helper()
		tab := NewTable("ID", "TARGET")
		tab.Add(Plain("a"), Plain("https://your-app.com/a/long/way"))
		tab.Add(Plain("b"), Plain("short"))
		var out bytes.Buffer
		tab.WriteWithin(width, &out, Painter(false), "")
		if out.String() != want {
			t.Errorf("within %d:\n%swant\n%s", width, out.String(), want)
		}
	}
	f(0, "ID  TARGET\na   https://your-app.com/a/long/way\nb   short\n")
	f(24, "ID  TARGET\na   https://your-app.co…\nb   short\n")
	f(5, "ID  TARGET\na   https://you…\nb   short\n")
}

func TestTableKeepsColumnWidthsAcrossPages(t *testing.T) {
	tab := NewTable("ID", "TARGET")
	tab.Add(Plain("a-long-one"), Plain("x"))
	tab = tab.Next()
	tab.Add(Plain("b"), Plain("y"))
	var out bytes.Buffer
	tab.Write(&out, Painter(false), "")
	if out.String() != "b           y\n" {
		t.Errorf("%q", out.String())
	}
}

func TestTableTruncatesAColumnWithManyValues(t *testing.T) {
	const id, target = "ep_2Ab3Cd4Ef5Gh6Ij7Kl8Mn9Op0Qr", "https://your-app.com/hook"
	tab := NewTable("ID", "EVENT TYPES", "URL")
	tab.Add(Cells(id, strings.Repeat("invoice.paid,", 37), target)...)
	var out strings.Builder
	tab.WriteWithin(120, &out, Painter(false), "")
	row := strings.Split(out.String(), "\n")[1]
	if len([]rune(row)) != 120 || !strings.HasPrefix(row, id) || !strings.HasSuffix(row, "…  "+target) {
		t.Errorf("the row is %q", row)
	}
}
