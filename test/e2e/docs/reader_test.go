package docs_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
)

// A reader runs the commands of one document and checks their output.
type reader struct {
	t         *testing.T
	dir       string
	env       []string
	ports     map[string]string // maps documented ports to actual ports
	terminals []*terminal
	skipped   bool // the last command was skipped, so its output is not checked
	output    string

	mu   sync.Mutex
	seen map[string]string // last printed id, key or secret, by prefix
}

func newReader(t *testing.T) *reader {
	r := &reader{t: t, dir: t.TempDir(), ports: map[string]string{}, seen: map[string]string{}}
	for _, p := range append([]string{"8080"}, strings.Fields("9000 9001 9002 9003 9004 9005 9006 9007 9008 9009")...) {
		_, r.ports[p], _ = strings.Cut(harnesstest.Address(t), ":")
	}
	r.env = r.environment()
	r.prepareDir()
	t.Cleanup(r.stop)
	return r
}

// environment returns this process's environment without the developer's settings. Go modules come
// from the cache, so the commands need no network.
func (r *reader) environment() []string {
	var env []string
	for _, e := range harness.Environment() {
		name, _, _ := strings.Cut(e, "=")
		// With QSTASH_DEV or QSTASH_REGION, QStash's library would not use the document's server.
		if strings.HasSuffix(strings.ToLower(name), "_proxy") || strings.HasPrefix(name, "QSTASH_") || name == "PATH" || name == "GOFLAGS" {
			continue
		}
		env = append(env, e)
	}
	return append(env, "PATH="+filepath.Dir(harnesstest.Program(r.t))+":"+os.Getenv("PATH"),
		"HAREPOST_LISTEN=127.0.0.1:"+r.ports["8080"], "HAREPOST_URL=http://127.0.0.1:"+r.ports["8080"],
		"HAREPOST_LISTEN_ADDR=127.0.0.1:"+r.ports["9000"],
		// The documents name the leader, so avoid spurious elections on a busy machine.
		"HAREPOST_ELECTION_TIMEOUT=5s",
		"PYTHONPATH="+os.Getenv(libraryVariables["python"]), "PYTHONDONTWRITEBYTECODE=1",
		// With other flags than the tests have, `go run` would compile the standard library again, and time out.
		"GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=mod -trimpath", "GOPROXY=off", "GOWORK=off", "LC_ALL=C.UTF-8")
}

// prepareDir creates the files that the documents assume: bin/harepost, node_modules, and a Go
// module that requires this one.
func (r *reader) prepareDir() {
	repository, err := filepath.Abs(root)
	if err == nil {
		err = errors.Join(os.Mkdir(filepath.Join(r.dir, "bin"), 0o700), os.Symlink(harnesstest.Program(r.t), filepath.Join(r.dir, "bin", "harepost")))
	}
	if modules := os.Getenv(libraryVariables["node"]); err == nil && modules != "" {
		err = os.Symlink(modules, filepath.Join(r.dir, "node_modules"))
	}
	var own []byte
	if err == nil { // with all requirements listed, go needs no go.mod that a build has not downloaded
		own, err = os.ReadFile(filepath.Join(repository, "go.mod"))
	}
	if err == nil {
		module := strings.Replace(string(own), "module github.com/harepost/harepost", "module example", 1) +
			"\nrequire github.com/harepost/harepost v0.0.0\n\nreplace github.com/harepost/harepost => " + repository + "\n"
		err = os.WriteFile(filepath.Join(r.dir, "go.mod"), []byte(module), 0o600)
	}
	if err == nil { // without a network, the sums of a program's other imports must be known
		var sums []byte
		if sums, err = os.ReadFile(filepath.Join(repository, "go.sum")); err == nil {
			err = os.WriteFile(filepath.Join(r.dir, "go.sum"), sums, 0o600)
		}
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// follow runs a document's blocks in order.
func (r *reader) follow(name string, blocks []block) {
	for _, b := range blocks {
		at := fmt.Sprintf("%s:%d", name, b.line)
		switch {
		case b.lang == "stop":
			r.stop()
		case b.norun:
			r.skipped = true
		case b.file != "":
			r.write(at, b)
		case b.lang == "sh" && !r.hasPrograms(at, b):
			r.skipped = true
		case b.library != "" && os.Getenv(libraryVariables[b.library]) == "":
			r.t.Logf("%s: left out without $%s", at, libraryVariables[b.library])
			r.skipped = true
		case b.server:
			r.skipped = false
			r.startTerminal(at, b)
		case b.lang == "sh":
			r.skipped = false
			r.run(at, b)
		case b.from != "" && !r.skipped:
			r.await(at, b)
		case (b.lang == "text" || b.lang == "json") && b.afterShell && !r.skipped:
			if !pattern(b.text).MatchString(r.restorePorts(r.output)) {
				r.t.Fatalf("%s: the document says\n%s\nbut it prints\n%s", at, b.text, r.restorePorts(r.output))
			}
		}
	}
}

func (r *reader) hasPrograms(at string, b block) bool {
	for _, program := range b.needs {
		if _, err := exec.LookPath(program); err != nil {
			harnesstest.LeaveOut(r.t, "%s: install %s", at, program)
			return false
		}
	}
	return true
}

func (r *reader) write(at string, b block) {
	file := filepath.Join(r.dir, filepath.FromSlash(b.file))
	err := os.MkdirAll(filepath.Dir(file), 0o700)
	if err == nil {
		err = os.WriteFile(file, []byte(r.substitute(b.text)), 0o600)
	}
	if err != nil {
		r.t.Fatalf("%s: %v", at, err)
	}
}

// shellPrelude makes a block fail on errors, and carries exported variables to the next block.
const shellPrelude = `[ ! -f .exported ] || . ./.exported
set -euo pipefail
trap 'export -p >.exported' EXIT
`

func (r *reader) command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	cmd.Dir, cmd.Env = r.dir, r.env
	cmd.SysProcAttr = harness.ProcessAttributes(true)
	cmd.Cancel = func() error { return harness.SignalGroup(cmd.Process, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	return cmd
}

func (r *reader) run(at string, b block) {
	ctx, cancel := context.WithTimeout(r.t.Context(), waitTimeout)
	defer cancel()
	cmd := r.command(ctx, shellPrelude+r.substitute(b.text))
	out := &console{reader: r}
	cmd.Stdout, cmd.Stderr = out, out // interleaved, as on a terminal
	err := cmd.Run()
	if ctx.Err() != nil {
		r.t.Fatalf("%s: timed out:\n%s%s%s", at, b.text, out, r.terminalsText())
	}
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		r.t.Fatalf("%s: %v", at, err)
	}
	if status := cmd.ProcessState.ExitCode(); status != b.exit {
		r.t.Fatalf("%s: status %d instead of %d:\n%s\n%s%s", at, status, b.exit, b.text, out, r.terminalsText())
	}
	r.output = out.String()
}

// substitute replaces a document's example ports and ids with the actual ones.
func (r *reader) substitute(text string) string {
	text = documentPort.ReplaceAllStringFunc(text, func(port string) string { return r.ports[port] })
	r.mu.Lock()
	defer r.mu.Unlock()
	return example.ReplaceAllStringFunc(text, func(s string) string {
		prefix := s[:strings.LastIndexByte(s, '_')+1]
		if last, ok := r.seen[prefix]; ok {
			return last
		}
		return s
	})
}

// restorePorts replaces actual ports with the documented ones.
func (r *reader) restorePorts(text string) string {
	for port, actualPort := range r.ports {
		text = strings.ReplaceAll(text, "127.0.0.1:"+actualPort, "127.0.0.1:"+port)
	}
	return text
}

var (
	documentPort = regexp.MustCompile(`\b(?:8080|900\d)\b`)

	example = regexp.MustCompile(`\b(?:hp_live_|whsec_|hr_|job_|key_|acct?_)\.\.\.`)
	printed = regexp.MustCompile(`\b(?:hp_live_[0-9A-Za-z]{32}|whsec_[0-9A-Za-z+/]{43}=|hr_[0-9a-z]{26}|(?:job|key|acct?)_[0-9a-z]{10,})`)
)

// recordIDs records the last id, key or secret of each kind in text.
func (r *reader) recordIDs(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range printed.FindAllString(text, -1) {
		r.seen[id[:strings.LastIndexByte(id, '_')+1]] = id
	}
}

// A console collects a command's output and notifies waiters of new output.
type console struct {
	reader *reader

	mu    sync.Mutex
	text  []byte
	grown chan struct{} // closed at the next write; nil without waiters
}

func (c *console) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.text = append(c.text, p...)
	c.reader.recordIDs(string(c.text[max(0, len(c.text)-len(p)-200):])) // an id may span two writes
	if c.grown != nil {
		close(c.grown)
		c.grown = nil
	}
	return len(p), nil
}

func (c *console) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return string(c.text)
}

// changes returns the output so far and a channel that is closed at the next write.
func (c *console) changes() (string, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.grown == nil {
		c.grown = make(chan struct{})
	}
	return string(c.text), c.grown
}

// A terminal runs a long-lived command.
type terminal struct {
	at, text string
	cmd      *exec.Cmd
	console  *console
	ended    chan struct{}
}

// ready matches the messages that programs print once they accept connections.
var ready = regexp.MustCompile(`"msg":"serving"|msg=serving|Listening on |Forwarding to |forwarding|listening|waiting for messages|waiting for other nodes|Server is ready`)

func (r *reader) startTerminal(at string, b block) {
	ctx, cancel := context.WithCancel(context.Background()) // t.Context is canceled before stop can send SIGINT
	term := &terminal{at: at, text: b.text, console: &console{reader: r}, ended: make(chan struct{})}
	term.cmd = r.command(ctx, "[ ! -f .exported ] || . ./.exported\n"+r.substitute(b.text))
	term.cmd.Stdout, term.cmd.Stderr = term.console, term.console
	if err := term.cmd.Start(); err != nil {
		cancel()
		r.t.Fatalf("%s: %v", at, err)
	}
	r.terminals = append(r.terminals, term)
	go func() {
		term.cmd.Wait() // the exit status is not checked
		cancel()
		close(term.ended)
	}()
	if !r.waitOutput(term, ready.MatchString) {
		r.t.Fatalf("%s: is not ready:\n%s\n%s", at, b.text, term.console)
	}
}

// waitOutput waits until wanted accepts the terminal's output. It returns false if the command
// exits or the wait times out first.
func (r *reader) waitOutput(term *terminal, wanted func(string) bool) bool {
	timeout := time.NewTimer(waitTimeout)
	defer timeout.Stop()
	for {
		text, grown := term.console.changes()
		if wanted(text) {
			return true
		}
		select {
		case <-grown:
		case <-term.ended:
			text, _ := term.console.changes()
			return wanted(text)
		case <-timeout.C:
			return false
		}
	}
}

// await waits until a terminal's output contains the block's text.
func (r *reader) await(at string, b block) {
	for i := len(r.terminals) - 1; i >= 0; i-- {
		term := r.terminals[i]
		if !strings.Contains(term.text, b.from) {
			continue
		}
		want := pattern("...\n" + b.text + "\n...")
		if !r.waitOutput(term, func(text string) bool { return want.MatchString("\n" + r.restorePorts(text) + "\n") }) {
			r.t.Fatalf("%s: the document says\n%s\nbut %s prints\n%s", at, b.text, term.at, r.restorePorts(term.console.String()))
		}
		return
	}
	r.t.Fatalf("%s: no terminal has %q in its command line", at, b.from)
}

// stop interrupts the terminals and waits for them to exit.
func (r *reader) stop() {
	for _, term := range r.terminals {
		harness.SignalGroup(term.cmd.Process, syscall.SIGINT)
	}
	for _, term := range r.terminals {
		select {
		case <-term.ended:
		case <-time.After(waitTimeout):
			harness.SignalGroup(term.cmd.Process, syscall.SIGKILL)
			<-term.ended
			r.t.Errorf("%s: did not exit after SIGINT:\n%s", term.at, term.console)
		}
	}
	r.terminals = nil
}

func (r *reader) terminalsText() string {
	var b strings.Builder
	for _, term := range r.terminals {
		fmt.Fprintf(&b, "\n--- the terminal of %s\n%s", term.at, term.console)
	}
	return b.String()
}
