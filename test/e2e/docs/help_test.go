package docs_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/harnesstest"
)

var updateManual = flag.Bool("update-manual", false, "write the tables of docs/settings.md and docs/command-line.md")

var (
	entryStart  = regexp.MustCompile(`^ {2,3}\S`)
	variableEnd = regexp.MustCompile(` \(\$(\w+)\)\.$`)
	placeholder = regexp.MustCompile(`^[A-Z:,.| ]+$`)
	// helpLiteral matches the flags, URLs, variables and paths in a help text.
	helpLiteral = regexp.MustCompile(`--[a-z][a-z0-9-]*|\w+://\S*[^\s.,;]|\w+_[\w=]*|\B/[a-z][\w/]*`)
)

// benchTools are the commands of bench that are not scenarios.
var benchTools = []string{"ca", "compare", "stages"}

// TestManualListsEveryFlag checks that the last section of settings.md matches the help of serve.
func TestManualListsEveryFlag(t *testing.T) {
	var rows []tableRow
	for _, e := range serveFlags(t) {
		name, value, hasValue := strings.Cut(e.term, "=")
		switch {
		case !hasValue && strings.Contains(e.text, "It is on"): // the help shows no switch's default
			value = "on"
		case !hasValue:
			value = "off"
		case placeholder.MatchString(value):
			name, value = e.term, ""
		default:
			value = "`" + strings.Trim(value, `"`) + "`" + inLargerUnit(name, value)
		}
		text := variableEnd.ReplaceAllString(e.text, ".")
		rows = append(rows, tableRow{e.heading, []string{"`" + name + "`", value, markLiterals(text)}})
	}
	checkGenerated(t, "settings.md", "All flags", tables(rows, "flag", "default", "description"))
}

// TestManualListsEveryCommand checks that the last two sections of command-line.md match the help.
func TestManualListsEveryCommand(t *testing.T) {
	tasks := commandTasks(t)
	var statuses, commands []tableRow
	for _, e := range helpEntries(t, "help", "all") {
		switch {
		case e.heading == "Exit status":
			statuses = append(statuses, tableRow{"", []string{e.term, markLiterals(e.text)}})
		case e.heading == "Commands" && benchScenario(e.term) == "":
			command, _, _ := strings.Cut(e.term, " ")
			name, alias, hasAlias := strings.Cut(e.term, " (")
			name = "`" + name + "`"
			if hasAlias {
				name += " or `" + strings.TrimSuffix(alias, ")") + "`"
			}
			commands = append(commands, tableRow{tasks[command], []string{name, markLiterals(e.text)}})
		}
	}
	text := tables(statuses, "status", "meaning") + "\n## All commands\n" + tables(commands, "command", "purpose")
	checkGenerated(t, "command-line.md", "Exit statuses", text)
}

// TestVariablesAreNamedAfterFlags checks the rule for the names of variables that settings.md states.
func TestVariablesAreNamedAfterFlags(t *testing.T) {
	for _, e := range serveFlags(t) {
		name, _, _ := strings.Cut(strings.TrimPrefix(e.term, "--"), "=")
		want := "HAREPOST_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		m := variableEnd.FindStringSubmatch(e.text)
		if m == nil || m[1] != want {
			t.Errorf("the help of --%s does not end with the variable %s: %s", name, want, e.text)
		}
	}
}

// TestBenchmarkPagesListEveryScenario compares the tables of both pages with the commands of bench.
func TestBenchmarkPagesListEveryScenario(t *testing.T) {
	var want, got []string
	for _, e := range helpEntries(t, "help", "all") {
		if name := benchScenario(e.term); name != "" {
			want = append(want, name)
		}
	}
	for _, page := range []string{"benchmarking.md", "contributing/benchmarks.md"} {
		for _, row := range matchesInFile(t, manual+page, "(?m)^\\| `([a-z-]+)` \\|") {
			got = append(got, row[1])
		}
	}
	checkListed(t, "benchmarking.md with contributing/benchmarks.md", got, want)
}

// A helpEntry is a flag, command or exit status in the program's help.
type helpEntry struct{ heading, term, text string }

// helpEntries returns the entries of a command's --help, with their wrapped lines joined.
func helpEntries(t *testing.T, command ...string) []helpEntry {
	t.Helper()
	help, err := exec.CommandContext(t.Context(), harnesstest.Program(t), append(command, "--help")...).Output()
	if err != nil {
		t.Fatal(err)
	}
	var entries []helpEntry
	heading := ""
	for line := range strings.Lines(string(help)) {
		text := strings.TrimSpace(line)
		switch {
		case text == "":
		case line[0] != ' ':
			heading = strings.TrimSuffix(text, ":")
		case entryStart.MatchString(line):
			term, rest, _ := strings.Cut(text, "  ")
			entries = append(entries, helpEntry{heading, term, strings.TrimSpace(rest)})
		case len(entries) > 0:
			last := &entries[len(entries)-1]
			last.text = strings.TrimSpace(last.text + " " + text)
		}
	}
	if len(entries) == 0 {
		t.Fatalf("the help of %q has no entries", command)
	}
	return entries
}

// serveFlags returns the flags of serve, except --help.
func serveFlags(t *testing.T) []helpEntry {
	t.Helper()
	return slices.DeleteFunc(helpEntries(t, "serve", "all"), func(e helpEntry) bool { return e.term == "-h, --help" })
}

// commandTasks returns each command's heading in the overview that harepost --help prints.
func commandTasks(t *testing.T) map[string]string {
	t.Helper()
	tasks := map[string]string{}
	for _, e := range helpEntries(t) {
		task, names := e.heading, e.term
		switch e.term {
		case "See also:":
			names = e.text
		case "Rarely used:":
			task, names = "Rarely used", e.text
		}
		for name := range strings.SplitSeq(names, ", ") {
			tasks[name] = task
		}
	}
	return tasks
}

// benchScenario returns the name of the scenario that a command runs, or "".
func benchScenario(command string) string {
	name, isBench := strings.CutPrefix(command, "bench ")
	if !isBench || slices.Contains(benchTools, name) {
		return ""
	}
	return name
}

// inLargerUnit returns a remark such as " (16 MiB)" or " (7 days)" for a flag's default, or "".
func inLargerUnit(name, value string) string {
	number, isHours := strings.CutSuffix(value, "h")
	n, err := strconv.Atoi(number)
	isBytes := strings.Contains(name, "-bytes")
	switch {
	case err != nil || n == 0:
		return ""
	case isHours && n > 24 && n%24 == 0:
		return fmt.Sprintf(" (%d days)", n/24)
	case isBytes && n%(1<<20) == 0:
		return fmt.Sprintf(" (%d MiB)", n>>20)
	case isBytes && n%(1<<10) == 0:
		return fmt.Sprintf(" (%d KiB)", n>>10)
	}
	return ""
}

// markLiterals puts the flags, URLs, variables and paths of a help text between backticks.
func markLiterals(text string) string {
	return helpLiteral.ReplaceAllString(text, "`$0`")
}

// A tableRow is a row of the table below a heading. The heading may be empty.
type tableRow struct {
	heading string
	cells   []string
}

// tables returns a Markdown table for each heading, in the order of their first rows.
func tables(rows []tableRow, columns ...string) string {
	var headings []string
	bodies := map[string]string{}
	for _, row := range rows {
		if bodies[row.heading] == "" {
			headings = append(headings, row.heading)
		}
		for _, cell := range row.cells {
			bodies[row.heading] += "| " + strings.ReplaceAll(cell, "|", `\|`) + " "
		}
		bodies[row.heading] += "|\n"
	}
	var b strings.Builder
	for _, heading := range headings {
		if heading != "" {
			fmt.Fprintf(&b, "\n### %s\n", heading)
		}
		fmt.Fprintf(&b, "\n| %s |\n%s|\n%s", strings.Join(columns, " | "), strings.Repeat("| --- ", len(columns)), bodies[heading])
	}
	return b.String()
}

// checkGenerated compares a page, from a second-level heading to its end, with text.
// With -update-manual, it rewrites that part instead.
func checkGenerated(t *testing.T, page, heading, text string) {
	t.Helper()
	heading = "\n## " + heading + "\n"
	got := readText(t, manual+page)
	prose, _, _ := strings.Cut(got, heading)
	want := prose + heading + "\n<!-- From here to the end of the page: generated by make help-docs. -->\n" + text
	if *updateManual {
		if err := os.WriteFile(manual+page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Errorf("docs/%s is stale: run make help-docs", page)
	}
}
