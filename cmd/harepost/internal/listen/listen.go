package listen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/v2a"
)

// Cmd implements "harepost listen".
type Cmd struct {
	Addr       string        `name:"addr" default:"127.0.0.1:9000" help:"Address to listen on. Port 0 picks a free port."`
	Secret     []string      `name:"secret" sep:"," placeholder:"whsec_..." help:"Signing secret to verify signatures with, or ENDPOINT_ID.whpk_... for an Ed25519 key. Repeat it during a rotation. Without it, signatures are not checked."`
	Tolerance  time.Duration `name:"tolerance" default:"5m" help:"Maximum age of a signature."`
	Status     int           `name:"status" default:"200" help:"HTTP status to respond with, 200 to 599."`
	FailFirst  int           `name:"fail-first" default:"0" help:"Fail the first N attempts of each delivery."`
	Fail       float64       `name:"fail" default:"0" help:"Fail this fraction of the remaining requests at random, 0 to 1."`
	FailStatus int           `name:"fail-status" default:"503" help:"HTTP status of simulated failures."`
	RetryAfter wholeSeconds  `name:"retry-after" default:"0s" help:"Retry-After header for non-2xx responses, in whole seconds (5 or 5s). 0 omits it."`
	Seed       uint64        `name:"seed" default:"0" help:"Random seed for --fail. 0 picks one and prints it."`
	Forward    string        `name:"forward" placeholder:"URL" help:"Forward requests to a local application and relay its responses. A path in URL replaces the request's path."`
	Delay      time.Duration `name:"delay" default:"0s" help:"Delay before each response."`
	Count      int           `name:"count" default:"0" help:"Exit after N requests, or with --forward-to after N messages. 0 runs until Ctrl-C."`
	BodyBytes  int           `name:"body-bytes" default:"2048" help:"Maximum bytes of each body to print."`
	MaxBody    int64         `name:"max-body-bytes" default:"26214400" help:"Maximum body size. Larger requests get 413."`

	relayFlags `embed:"" group:"Forwarding a server's messages"`
}

// Help returns the text that kong shows below the usage line.
func (c *Cmd) Help() string {
	return `With --forward-to, it polls a server and posts each message to your local URL, so it needs no public address. It signs with a secret of its own, which it prints, and resumes where it has stopped. Otherwise it receives requests at --addr, and prints them. With --json, it prints one JSON object per request.

Examples:

    harepost listen --app acme --forward-to localhost:3000/hook
    harepost listen --inbox stripe --forward-to 3000 --events invoice.paid --since 1h
    harepost listen --fail 0.3 --retry-after 5
    harepost listen --secret whsec_... --forward http://127.0.0.1:3000/webhook

Requests to --forward-to have no timeout, follow no redirects, and use no proxy. While the handler or the server is down, or a proxy responds with 502, 503 or 504, the command waits. After any other error, it makes three attempts in all, and then skips the message. A message that is scheduled for later is forwarded immediately.

A portal's token needs the capabilities ViewBase, ManageEndpoint, ViewEndpointSecret and CreateAttempts, which it has by default. A polling endpoint's token, from "harepost consumers token --auto-config", gets only that endpoint's messages.

Requests with a simulated failure are not forwarded.

With --secret, exits with status 1 if any request had a missing or invalid signature, so "harepost listen --count 1 --secret ..." works as a test.`
}

// Validate rejects out-of-range and conflicting flags.
func (c *Cmd) Validate() error {
	switch {
	case c.Status < 200 || c.Status > 599:
		return fmt.Errorf("--status %d must be from 200 to 599", c.Status)
	case c.FailStatus < 200 || c.FailStatus > 599:
		return fmt.Errorf("--fail-status %d must be from 200 to 599", c.FailStatus)
	case c.FailStatus/100 == 2 && c.fails():
		return fmt.Errorf("--fail-status %d is a success: --fail-first and --fail would do nothing", c.FailStatus)
	case !(c.Fail >= 0 && c.Fail <= 1):
		return fmt.Errorf("--fail %v must be from 0 to 1", c.Fail)
	case c.MaxBody < 1:
		return fmt.Errorf("--max-body-bytes must be above 0, not %d", c.MaxBody)
	case c.FailFirst < 0, c.Count < 0, c.BodyBytes < 0, c.Delay < 0, c.Tolerance <= 0:
		return errors.New("numbers and durations must not be negative, and --tolerance must be above 0")
	}
	if err := c.checkConflicts(); err != nil {
		return err
	}
	for i, s := range c.Secret {
		c.Secret[i] = pasted.Unquote(s)
		if canonical, err := fanout.ParseSecret(s); err == nil { // the server signs with this spelling
			c.Secret[i] = canonical
		}
		if v2a.IsKey(c.Secret[i]) {
			if _, err := v2a.ParseKey(c.Secret[i]); err != nil {
				return fmt.Errorf("--secret %w", err)
			}
		} else if !strings.HasPrefix(c.Secret[i], "whsec_") {
			return errors.New("--secret does not begin with whsec_: is it an API key?")
		}
	}
	return nil
}

// fails reports whether failures are simulated.
func (c *Cmd) fails() bool { return c.FailFirst > 0 || c.Fail > 0 }

// checkConflicts rejects flags that would have no effect in combination with the others.
func (c *Cmd) checkConflicts() error {
	switch {
	case c.Seed != 0 && c.Fail == 0:
		return errors.New("--seed requires --fail")
	case c.FailStatus != 503 && !c.fails():
		return errors.New("--fail-status requires --fail or --fail-first: to fail every request, use --status")
	case c.RetryAfter > 0 && c.Status/100 == 2 && !c.fails():
		return errors.New("--retry-after applies only to non-2xx responses: add --status, --fail or --fail-first")
	case c.Forward != "" && c.Status != 200:
		return errors.New("--status cannot be combined with --forward, which relays the application's response")
	}
	if c.Forward == "" {
		return nil
	}
	_, err := parseForward(c.Forward)
	return err
}

// Run receives requests until --count is reached or the user interrupts it.
func (c *Cmd) Run(sh *terminal.Shell) error {
	if c.relays() {
		return c.relay(sh)
	}
	ln, err := flagvalue.Listen(c.Addr)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	ctx, done := context.WithCancel(sh.Ctx)
	defer done()
	p := terminal.PainterFor(sh.Out)
	show := &listenPrinter{cmd: c, out: sh.Out, notes: sh.Err, paint: p, done: done}
	r := &Receiver{Secrets: c.Secret, Tolerance: c.Tolerance, Respond: c.responder(sh.Err), Report: show.print, bodyBytes: c.MaxBody, refused: show.printRefused}
	if c.Forward != "" {
		f, err := newForwarder(c.Forward)
		if err == nil {
			err = f.checkLoop(sh.Ctx, ln.Addr())
		}
		if err != nil {
			ln.Close()
			return exit.With(exit.Usage, err)
		}
		defer f.close()
		r.forward = f.forward
	}
	fmt.Fprintf(sh.Err, "Listening on http://%s, stop with Ctrl-C.\n", ln.Addr())

	srv := NewServer(r, c.Delay)
	served := make(chan error, 1)
	go func() { served <- srv.Serve(ln) }()
	select {
	case err = <-served:
		return fmt.Errorf("listen: %w", err)
	case <-ctx.Done():
	}
	closing, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if srv.Shutdown(closing) != nil {
		srv.Close()
	}
	<-served
	switch n := show.invalidCount(); n {
	case 0:
		return nil
	case 1:
		return exit.With(exit.Failed, errors.New("listen: 1 request had a missing or invalid signature"))
	default:
		return exit.With(exit.Failed, fmt.Errorf("listen: %d requests had a missing or invalid signature", n))
	}
}

// responder returns a function that chooses each response according to the flags.
func (c *Cmd) responder(notes io.Writer) func(*Request) Response {
	seed := c.Seed
	if seed == 0 {
		seed = rand.Uint64()
	}
	if c.Fail > 0 {
		fmt.Fprintf(notes, "Failing %.0f %% of the requests, --seed %d.\n", c.Fail*100, seed)
	}
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 0))
	return func(r *Request) Response {
		mu.Lock()
		fail := random.Float64() < c.Fail
		mu.Unlock()
		if fail || r.Attempt <= c.FailFirst {
			return Response{Delay: c.Delay, Status: c.FailStatus, RetryAfter: time.Duration(c.RetryAfter)}
		}
		a := Response{Delay: c.Delay, Status: c.Status, Forward: c.Forward != ""}
		if a.Status/100 != 2 {
			a.RetryAfter = time.Duration(c.RetryAfter)
		}
		return a
	}
}

// A listenPrinter prints and counts requests.
type listenPrinter struct {
	cmd   *Cmd
	out   io.Writer
	notes io.Writer // the command's standard error
	paint terminal.Painter
	done  func() // called when --count is reached

	mu      sync.Mutex // guards the counts and keeps output from interleaving
	count   int
	invalid int
}

func (l *listenPrinter) invalidCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.invalid
}

// printRefused prints why a request was not read. It does not count as received.
func (l *listenPrinter) printRefused(problem string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(l.notes, "%s\n", terminal.Printable(problem))
}

func (l *listenPrinter) print(r *Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cmd.Count > 0 && l.count == l.cmd.Count {
		return // arrived during shutdown
	}
	l.count++
	if len(l.cmd.Secret) > 0 && !r.Signatures.Valid() {
		l.invalid++
	}
	if l.cmd.JSON {
		terminal.PrintJSONLine(l.out, RequestJSON(r))
	} else {
		l.printText(r)
	}
	if l.count == l.cmd.Count {
		l.done()
	}
}

const clockFormat = "15:04:05.000"

func statusText(p terminal.Painter, status int) string {
	text := fmt.Sprintf("%d %s", status, http.StatusText(status))
	if status/100 == 2 {
		return p.Green(text)
	}
	return p.Red(text)
}

func (l *listenPrinter) printText(r *Request) {
	p := l.paint
	status := statusText(p, r.Status)
	if r.Gone {
		status += p.Red(", but the sender had disconnected")
	}
	fmt.Fprintf(l.out, "%s  %s  responded %s\n", p.Dim(r.At.Format(clockFormat)), p.Bold(r.Method+" "+terminal.Printable(r.URI)), status)
	if r.ForwardError != nil {
		fmt.Fprintf(l.out, "  forwarding  %s\n", p.Red(terminal.Printable(r.ForwardError.Error())))
	}
	if r.DeliveryID != "" {
		fmt.Fprintf(l.out, "  delivery    %s, attempt %d\n", terminal.Printable(r.DeliveryID), r.Attempt)
	}
	fmt.Fprintf(l.out, "  signatures  %s\n", r.Signatures.Text(p))
	names := make([]string, 0, len(r.Header))
	for name := range r.Header {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		for _, v := range r.Header[name] {
			fmt.Fprintf(l.out, "  %s %s\n", p.Dim(name+":"), terminal.Printable(v))
		}
	}
	fmt.Fprintf(l.out, "%s\n\n", terminal.BodyText(p, "  ", r.Body, l.cmd.BodyBytes))
}

// RequestJSON returns the value that listen --json prints for r.
func RequestJSON(r *Request) any {
	return struct {
		At         time.Time   `json:"at"`
		Method     string      `json:"method"`
		URI        string      `json:"uri"`
		Header     http.Header `json:"headers"`
		Body       []byte      `json:"body_base64"`
		DeliveryID string      `json:"queue_id,omitempty"`
		Attempt    int         `json:"attempt"`
		Harepost   string      `json:"harepost_signature"`
		Standard   string      `json:"standard_webhooks_signature"`
		Status     int         `json:"answered_status"`
		Gone       bool        `json:"sender_gone,omitempty"`
		Forward    string      `json:"forward_error,omitempty"`
	}{
		r.At.UTC(), r.Method, r.URI, r.Header, r.Body, r.DeliveryID, r.Attempt,
		r.Signatures.Harepost.String(), r.Signatures.Standard.String(), r.Status, r.Gone, forwardErrorText(r.ForwardError),
	}
}

// wholeSeconds is a flag value in seconds, such as 5 or 5s.
type wholeSeconds time.Duration

// UnmarshalText parses the flag's value.
func (s *wholeSeconds) UnmarshalText(text []byte) error {
	d, err := flagvalue.ParseDuration(string(text))
	if n, bare := strconv.ParseUint(string(text), 10, 31); bare == nil {
		d, err = time.Duration(n)*time.Second, nil
	}
	if err != nil || d < 0 || d%time.Second != 0 {
		return fmt.Errorf("%q must be whole seconds, such as 5 or 5s", text)
	}
	*s = wholeSeconds(d)
	return nil
}
