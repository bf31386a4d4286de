package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// A terminalProcess is a pseudo-terminal on which a command runs.
type terminalProcess struct {
	t      *testing.T
	master *os.File
	cmd    *exec.Cmd
	screen harness.Output
	read   chan struct{} // closed when the command has closed its side
}

// startAtTerminal runs the program on a terminal with a number of columns.
func startAtTerminal(t *testing.T, columns int, env []string, args ...string) *terminalProcess {
	t.Helper()
	master, slave := openTerminal(t, columns)
	defer slave.Close()
	ctx, cancel := context.WithTimeout(t.Context(), cmdtest.Timeout)
	t.Cleanup(cancel)
	term := &terminalProcess{t: t, master: master, cmd: exec.CommandContext(ctx, harnesstest.Program(t), args...), read: make(chan struct{})}
	term.cmd.Env = append(harness.Environment(), append([]string{"TERM=xterm", "NO_COLOR="}, env...)...)
	term.cmd.Stdin, term.cmd.Stdout, term.cmd.Stderr = slave, slave, slave
	term.cmd.SysProcAttr = harness.ProcessAttributes(false)
	if err := term.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(term.read)
		io.Copy(&term.screen, master) // ends with EIO when the command has closed its side
	}()
	return term
}

func (term *terminalProcess) answer(text string) {
	term.t.Helper()
	if _, err := term.master.WriteString(text); err != nil {
		term.t.Fatal(err)
	}
}

// end waits for the command, and returns its exit status and everything on the screen.
func (term *terminalProcess) end() (status int, screen string) {
	term.t.Helper()
	err := term.cmd.Wait()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		term.t.Fatal(err)
	}
	<-term.read
	return term.cmd.ProcessState.ExitCode(), term.screen.String()
}

const jobAnswer = ` {"job_id":"job_1","kind":"purge","status":%q,"matched":10,"done":%d,"skipped":0,"created_at":"2025-06-10T14:22:10Z","updated_at":"2025-06-10T14:22:10Z"}`

// On a terminal, purge asks for confirmation and shows a progress bar.
func TestPurgeAsksForConfirmationOnTerminal(t *testing.T) {
	t.Parallel()
	f := func(answer string, want int, asked int) string {
		t.Helper()
		api, env := cmdtest.CannedAPI(t, map[string][]string{
			"DELETE /v1/dead-letters?all=true&dry_run=true":                   {`200 {"dry_run":true,"matched":10,"as_of":"2025-06-10T14:22:09Z"}`},
			"DELETE /v1/dead-letters?all=true&as_of=2025-06-10T14%3A22%3A09Z": {"202" + fmt.Sprintf(jobAnswer, "running", 0)},
			"GET /v1/jobs/job_1": {"200" + fmt.Sprintf(jobAnswer, "running", 5), "200" + fmt.Sprintf(jobAnswer, "done", 10)},
		})
		term := startAtTerminal(t, 120, env, "dead-letters", "purge")
		cmdtest.Eventually(t, "[y/N]", term.screen.String)
		term.answer(answer)
		status, screen := term.end()
		if status != want || len(api.TakeRequests()) != asked {
			t.Errorf("%q: status %d, want %d:\n%s", answer, status, want, screen)
		}
		return screen
	}
	if screen := f("\n", exitFailed, 1); !strings.Contains(screen, "This would purge 10 deliveries.") || !strings.Contains(screen, "nothing was done") {
		t.Error(screen)
	}
	f("n\n", exitFailed, 1)
	f("\x04", exitFailed, 1) // the end of the input
	screen := f("y\n", exitOK, 4)
	for _, want := range []string{"[...............", "[###############...............]", "5 of 10 (50 %)", "\x1b[32mdone\x1b[0m"} {
		if !strings.Contains(screen, want) {
			t.Errorf("%q is not in\n%q", want, screen)
		}
	}
}

func TestSourcePurgeStopsIfMoreWereRefusedDuringItsQuestion(t *testing.T) {
	t.Parallel()
	const sources = `200 {"data":[{"name":"s","refused":%d}]}`
	for refused, want := range map[int]int{2: exitOK, 7: exitFailed} {
		_, env := cmdtest.CannedAPI(t, map[string][]string{
			"GET /v1/sources":              {fmt.Sprintf(sources, 2), fmt.Sprintf(sources, refused)},
			"DELETE /v1/sources/s/refused": {`200 {"count":2}`},
		})
		term := startAtTerminal(t, 120, env, "sources", "purge", "s", "--admin-token", "token-of-the-operator")
		cmdtest.Eventually(t, "[y/N]", term.screen.String)
		term.answer("y\n")
		if status, screen := term.end(); status != want {
			t.Errorf("%d refused: status %d, want %d:\n%s", refused, status, want, screen)
		}
	}
}

// An unfiltered replay asks for confirmation on a terminal, but not in a script or with --all.
func TestReplayWithoutFilterAsksAtTerminal(t *testing.T) {
	t.Parallel()
	responsesByRoute := func() map[string][]string {
		return map[string][]string{
			"POST /v1/dead-letters/replay": {`200 {"dry_run":true,"matched":10}`, "202" + fmt.Sprintf(jobAnswer, "done", 10)},
		}
	}
	api, env := cmdtest.CannedAPI(t, responsesByRoute())
	term := startAtTerminal(t, 120, env, "dead-letters", "replay")
	cmdtest.Eventually(t, "This would replay 10 deliveries. [y/N]", term.screen.String)
	term.answer("n\n")
	if status, screen := term.end(); status != exitFailed || len(api.TakeRequests()) != 1 {
		t.Errorf("status %d\n%s", status, screen)
	}
	for _, args := range [][]string{{"--all"}, {"--host", "a.example"}} {
		api, env := cmdtest.CannedAPI(t, map[string][]string{"POST /v1/dead-letters/replay": {"202" + fmt.Sprintf(jobAnswer, "done", 10)}})
		status, screen := startAtTerminal(t, 120, env, append([]string{"dead-letters", "replay"}, args...)...).end()
		if status != exitOK || len(api.TakeRequests()) != 1 {
			t.Errorf("%q: status %d\n%s", args, status, screen)
		}
	}
	api, env = cmdtest.CannedAPI(t, map[string][]string{"POST /v1/dead-letters/replay": {"202" + fmt.Sprintf(jobAnswer, "done", 10)}})
	if r := runProcess(t, env, "dead-letters", "replay"); r.Status != exitOK || len(api.TakeRequests()) != 1 {
		t.Errorf("in a script: status %d\n%s", r.Status, r.Stderr)
	}
}

// Tables use the terminal's colours and width, and respect NO_COLOR.
func TestTableUsesTerminalColoursAndWidth(t *testing.T) {
	t.Parallel()
	page := `200 {"data":[{"queue_id":"hr_1","target":"https://your-app.com/` + strings.Repeat("long/", 40) + `","method":"POST","status":"delivered","created_at":"2025-06-10T14:22:10Z","updated_at":"2025-06-10T14:22:12Z","attempts":1}],"next_cursor":null}`
	f := func(variable string, colour bool) {
		t.Helper()
		_, env := cmdtest.CannedAPI(t, map[string][]string{"GET /v1/deliveries?limit=25": {page}})
		status, screen := startAtTerminal(t, 90, append(env, variable), "deliveries", "list").end()
		if status != exitOK || strings.Contains(screen, "\x1b[32mdelivered\x1b[0m") != colour || strings.Contains(screen, "\x1b[") != colour {
			t.Errorf("%s: status %d, want colours %v\n%q", variable, status, colour, screen)
		}
		for line := range strings.Lines(screen) {
			line = strings.NewReplacer("\x1b[2m", "", "\x1b[32m", "", "\x1b[0m", "").Replace(strings.TrimSpace(line))
			if n := len([]rune(line)); n > 90 {
				t.Errorf("%d characters in a line of 90: %s", n, line)
			}
		}
	}
	f("NO_COLOR=", true)
	f("NO_COLOR=1", false)
	f("TERM=dumb", false)
}

// A DNS record is never truncated, because the user has to copy it.
func TestRecordAtTerminalIsWhole(t *testing.T) {
	t.Parallel()
	value := "harepost-verify=" + strings.Repeat("x", 43)
	_, env := cmdtest.CannedAPI(t, map[string][]string{"POST /v1/domains": {`201 {"domain":"your-app.com","status":"pending",` +
		`"record":{"type":"TXT","name":"_harepost-challenge.your-app.com","value":"` + value + `"}}`}})
	if status, screen := startAtTerminal(t, 80, env, "domains", "add", "your-app.com").end(); status != exitOK || !strings.Contains(screen, value) {
		t.Errorf("status %d\n%s", status, screen)
	}
}

// Ctrl-C stops watching, and the operation continues.
func TestInterruptedWatchPrintsHowToResume(t *testing.T) {
	t.Parallel()
	_, env := cmdtest.CannedAPI(t, map[string][]string{"GET /v1/jobs/job_1": {"200" + fmt.Sprintf(jobAnswer, "running", 5)}})
	term := startAtTerminal(t, 120, env, "jobs", "watch", "job_1")
	cmdtest.Eventually(t, "50 %", term.screen.String)
	term.cmd.Process.Signal(os.Interrupt)
	status, screen := term.end()
	if status != exitFailed || !strings.Contains(screen, "job_1 is still running: harepost jobs watch job_1") {
		t.Errorf("status %d\n%q", status, screen)
	}
}

// Ctrl-C at a confirmation prompt means no.
func TestInterruptAtPromptDeclines(t *testing.T) {
	t.Parallel()
	api, env := cmdtest.CannedAPI(t, map[string][]string{"DELETE /v1/dead-letters?all=true&dry_run=true": {`200 {"dry_run":true,"matched":10}`}})
	term := startAtTerminal(t, 120, env, "dead-letters", "purge")
	cmdtest.Eventually(t, "[y/N]", term.screen.String)
	term.cmd.Process.Signal(os.Interrupt)
	status, screen := term.end()
	if status != exitFailed || len(api.TakeRequests()) != 1 || !strings.Contains(screen, "interrupted: nothing was done") {
		t.Errorf("status %d\n%q", status, screen)
	}
}
