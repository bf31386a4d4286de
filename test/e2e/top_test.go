package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

const topAnswer = `200 {"data":[{"destination":"https://your-app.com:443","kind":"host","pending":1234,"in_flight":2,"limit":4,"paused":false,"breaker":"open"}],"next_cursor":null}`

// On a terminal each frame replaces the previous one and fits the screen. q, Ctrl-C and SIGINT exit
// and restore the terminal.
func TestTopAtATerminal(t *testing.T) {
	t.Parallel()
	const hideCursor, showCursor, cutLines, wrapLines, clearScreen = "\x1b[?25l", "\x1b[?25h", "\x1b[?7l", "\x1b[?7h", "\x1b[H\x1b[2J"
	f := func(end func(*terminalProcess), variable string) {
		t.Helper()
		_, env := cmdtest.CannedAPI(t, map[string][]string{"GET /v1/destinations?limit=36&sort=pending": {
			topAnswer, `503 {"error":"overloaded"}`, strings.Replace(topAnswer, "1234", "1233", 1),
		}})
		term := startAtTerminal(t, 80, append(env, variable), "top", "--interval", "100ms")
		cmdtest.Eventually(t, "1,234", term.screen.String)
		cmdtest.Eventually(t, "overloaded", term.screen.String)
		cmdtest.Eventually(t, "1,233", term.screen.String)
		end(term)
		status, screen := term.end()
		if status != exitOK || !strings.HasPrefix(screen, hideCursor+cutLines) || !strings.HasSuffix(screen, wrapLines+showCursor) {
			t.Errorf("status %d\n%q", status, screen)
		}
		if n := strings.Count(screen, clearScreen); n < 3 {
			t.Errorf("%d frames, want 3 at least", n)
		}
		if colours := strings.Contains(screen, "\x1b[31m"); colours != (variable == "NO_COLOR=") {
			t.Errorf("%s: colours %t", variable, colours)
		}
		for line := range strings.SplitSeq(screen, "\r\n") {
			if n := len([]rune(regexp.MustCompile(`\x1b\[[0-9?;]*[a-zA-Z]`).ReplaceAllString(line, ""))); n > 80 && !strings.Contains(line, "overloaded") {
				t.Errorf("%d characters in a line of 80: %q", n, line)
			}
		}
	}
	f(func(term *terminalProcess) { term.answer("xq") }, "NO_COLOR=")
	f(func(term *terminalProcess) { term.answer("\x03") }, "NO_COLOR=1")
	f(func(term *terminalProcess) { term.cmd.Process.Signal(os.Interrupt) }, "NO_COLOR=1")
}

// top exits with the status for a rejected API key.
func TestTopExitsWhenKeyIsRejected(t *testing.T) {
	t.Parallel()
	_, env := cmdtest.CannedAPI(t, map[string][]string{"GET /v1/destinations?limit=36&sort=pending": {`401 {"error":"API key is missing or invalid"}`}})
	if status, screen := startAtTerminal(t, 80, env, "top").end(); status != exitNotAllowed || !strings.Contains(screen, "API key") {
		t.Errorf("status %d\n%q", status, screen)
	}
}
