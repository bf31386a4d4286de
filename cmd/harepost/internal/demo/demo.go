package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/commands"
	"github.com/harepost/harepost/cmd/harepost/internal/listen"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/server"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/phrase"
)

// deliveryTimeout limits the wait for one delivery. The slowest normally takes under a second.
const deliveryTimeout = 15 * time.Second

// readingPause separates the scenes on a terminal, so that each can be read.
const readingPause = 3 * time.Second

// Cmd implements "harepost demo".
type Cmd struct {
	Once    bool `name:"once" help:"Exit after the demo instead of leaving the server running."`
	Cluster bool `name:"cluster" help:"Run a three-node cluster and kill its leader under load."`
}

// Help returns the text that kong shows below the usage line.
func (c *Cmd) Help() string {
	return `Starts a development server and a receiver on free loopback ports, sends four webhooks, replays one, and shows their history as reported by the API. It then stays open with sample traffic for customers, an inbox and a schedule, and prints the addresses of the web console and the portal. Data is stored in a temporary directory that is removed on exit. Exits with status 1 if any result is unexpected.`
}

func makeTempDir() (string, error) {
	dir, err := os.MkdirTemp("", "harepost-demo-")
	if err != nil {
		return "", fmt.Errorf("demo: %w: set TMPDIR to a writable directory, which is /data in the image", err)
	}
	return dir, nil
}

// Run runs the demo and removes its data.
func (c *Cmd) Run(sh *terminal.Shell) (err error) {
	if c.Cluster {
		return c.runCluster(sh)
	}
	dir, err := makeTempDir()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	s, err := openServerDemo(sh, dir)
	if err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	if !c.Once && terminal.IsTerminal(sh.Out) {
		s.pause = readingPause
	}
	switch err = s.play(); {
	case err == nil && c.Once:
		s.printNext("Next, start your own server:")
	case err == nil:
		err = s.stayUp()
	}
	if !c.Once && sh.Ctx.Err() != nil {
		err = nil // Ctrl-C is the normal way to stop
	}
	if err = errors.Join(err, s.close()); err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	return nil
}

// A serverDemo is the single-server demo: a real server and a receiver on loopback sockets.
type serverDemo struct {
	sh      *terminal.Shell
	dir     string
	server  *server.Server
	target  *demoTarget
	account client.NewAccount
	api     *client.Client // authenticated as account

	adminToken string

	cancel context.CancelFunc // drains the server
	ran    chan error         // receives the result of the server's Run
	pause  time.Duration      // before each scene
}

// openServerDemo starts the server and the receiver, and creates an account through the API.
func openServerDemo(sh *terminal.Shell, dir string) (*serverDemo, error) {
	cfg, err := demoConfig(sh, dir)
	if err != nil {
		return nil, err
	}
	target, err := openDemoTarget()
	if err != nil {
		return nil, err
	}
	srv, err := server.Open(sh.Ctx, cfg)
	if err != nil {
		target.close()
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(sh.Ctx))
	s := &serverDemo{sh: sh, dir: dir, server: srv, target: target, cancel: cancel, adminToken: cfg.AdminToken, ran: make(chan error, 1)}
	go func() { s.ran <- srv.Run(ctx) }()
	if err := s.signUp(); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// demoConfig returns the configuration of `harepost serve --dev`, ignoring the environment.
func demoConfig(sh *terminal.Shell, dir string) (server.Config, error) {
	serve, err := server.ParseFlags("--dev", "--listen", "127.0.0.1:0", "--data-dir", filepath.Join(dir, "data"), "--log-level", "error",
		"--admin-token", rand.Text(), "--svix-retry-schedule", "5s,1m,5m,30m", "--portal-egress-allow", "127.0.0.1/32")
	if err != nil {
		return server.Config{}, err
	}
	cfg, err := serve.Load(sh.Err)
	cfg.FS = osfile.AsIfEmpty(osfile.FS)
	return cfg, err
}

func (s *serverDemo) signUp() error {
	open, err := client.New(s.server.URL(), "", client.Options{Timeout: deliveryTimeout})
	if err != nil {
		return err
	}
	if s.account, err = open.CreateAccount(s.sh.Ctx, "demo"); err != nil {
		return fmt.Errorf("create an account: %w", err)
	}
	s.target.setSecret(s.account.SigningSecret)
	s.api, err = client.New(s.server.URL(), s.account.APIKey, client.Options{Timeout: deliveryTimeout})
	return err
}

// close stops the server and the receiver, and returns the server's error. Call it only once.
func (s *serverDemo) close() error {
	s.cancel()
	err := <-s.ran
	s.server.Close()
	s.target.close()
	return err
}

// A demoTarget is the demo's receiver. Its response depends on the path.
type demoTarget struct {
	receivers
	url      string
	receiver *listen.Receiver
	seen     chan *listen.Request // received requests; each scene consumes its own
	repaired atomic.Bool          // pathBroken responds with 200
}

// The paths of the demo's receiver.
const (
	pathOrders   = "/orders"   // 200
	pathFlaky    = "/flaky"    // 503 twice, then 200
	pathRefusing = "/refusing" // 422
	pathBroken   = "/broken"   // 500, except during the replay
)

func openDemoTarget() (t *demoTarget, err error) {
	t = &demoTarget{seen: make(chan *listen.Request, 64)}
	t.receiver = &listen.Receiver{Tolerance: time.Minute, Respond: t.respond, Report: t.record}
	t.url, err = t.serve(t.receiver)
	return t, err
}

// record records a request. The buffer fills only after the scenes, when the user sends requests
// manually; those are dropped.
func (t *demoTarget) record(r *listen.Request) {
	select {
	case t.seen <- r:
	default:
	}
}

// setSecret sets the secret for verifying signatures. It must be called before the first send.
func (t *demoTarget) setSecret(secret string) { t.receiver.Secrets = []string{secret} }

func (t *demoTarget) respond(r *listen.Request) listen.Response {
	switch r.URI {
	case pathFlaky:
		if r.Attempt <= 2 {
			return listen.Response{Status: http.StatusServiceUnavailable}
		}
	case pathRefusing:
		return listen.Response{Status: http.StatusUnprocessableEntity}
	case pathBroken:
		if !t.repaired.Load() {
			return listen.Response{Status: http.StatusInternalServerError}
		}
	}
	return listen.Response{Status: http.StatusOK}
}

// A scene is one send and its expected outcome.
type scene struct {
	title    string
	send     client.Send
	status   engine.Status
	attempts int
	why      string // explanation shown to the user
}

// scenes returns the scenes in order. Retry delays are short to keep the demo quick.
func (s *serverDemo) scenes() []scene {
	policy := &client.Policy{MaxAttempts: 3, BaseDelayMS: 200, Jitter: "none"}
	body := map[string]any{"order": "ord_123", "event": "paid"}
	send := func(path string) client.Send {
		return client.Send{Target: s.target.url + path, Body: body, Sign: true, Delivery: policy}
	}
	signed := send(pathOrders)
	signed.IdempotencyKey = "ord_123-paid"
	return []scene{
		{"A signed webhook", signed, engine.StatusDelivered, 1, "on the first attempt"},
		{"A receiver that fails twice", send(pathFlaky), engine.StatusDelivered, 3, "on the third attempt, after backing off for 200 ms and 400 ms"},
		{"A receiver that rejects the request", send(pathRefusing), engine.StatusRejected, 1, "a 422 is final, so there is no retry"},
		{"A receiver that is down", send(pathBroken), engine.StatusDeadLetter, 3, "all 3 attempts failed; the payload and history are kept for replay"},
	}
}

// play runs all scenes, lists the dead letters and replays one.
func (s *serverDemo) play() error {
	out, p := s.sh.Out, terminal.PainterFor(s.sh.Out)
	fmt.Fprintf(out, "\n%s   a real server and a receiver, with data in %s\n\n", p.Bold("harepost demo"), s.dir)
	fmt.Fprint(out, "  Your application posts a webhook to Harepost once. Harepost stores it, signs it,\n",
		"  retries it when the receiver fails, and records every attempt.\n\n")
	fmt.Fprintf(out, "  %s  %s   %s\n", p.Dim("server  "), s.server.URL(), p.Dim("account "+s.account.AccountID))
	fmt.Fprintf(out, "  %s  %s\n", p.Dim("receiver"), s.target.url)
	for i, sc := range s.scenes() {
		if err := s.playScene(i+1, sc); err != nil {
			return fmt.Errorf("%s: %w", sc.title, err)
		}
	}
	dead, err := s.showDeadLetters()
	if err != nil {
		return fmt.Errorf("dead letters: %w", err)
	}
	if err := s.replay(dead); err != nil {
		return fmt.Errorf("replay %s: %w", dead.QueueID, err)
	}
	fmt.Fprintf(out, "\n%s\n\n", p.Green("All deliveries ended as expected."))
	return nil
}

// beginScene pauses and prints a title. After Ctrl-C it prints nothing, and the scene's first
// request fails.
func (s *serverDemo) beginScene(title string) {
	select {
	case <-time.After(s.pause):
		fmt.Fprintf(s.sh.Out, "\n%s\n", terminal.PainterFor(s.sh.Out).Bold(title))
	case <-s.sh.Ctx.Done():
	}
}

func (s *serverDemo) playScene(number int, sc scene) error {
	out, p := s.sh.Out, terminal.PainterFor(s.sh.Out)
	s.beginScene(fmt.Sprintf("%d  %s", number, sc.title))
	sentAt := time.Now()
	receipt, err := s.api.Send(s.sh.Ctx, sc.send)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "   POST /v1/send   202 in %s, synced to disk   %s\n", phrase.Duration(time.Since(sentAt)), receipt.QueueID)
	ctx, cancel := context.WithTimeout(s.sh.Ctx, deliveryTimeout)
	defer cancel()
	d, err := s.api.WaitDelivery(ctx, client.Delivery{QueueID: receipt.QueueID, Status: receipt.Status})
	if err != nil {
		return fmt.Errorf("wait for %s: %w", receipt.QueueID, err)
	}
	requests, err := s.target.take(d)
	if err != nil {
		return err
	}
	s.printScene(d, requests, sentAt)
	if d.Status != sc.status.String() || len(d.Attempts) != sc.attempts {
		return fmt.Errorf("%s is %s after %d attempts, not %s after %d", d.QueueID, d.Status, len(d.Attempts), sc.status, sc.attempts)
	}
	if number == 1 {
		fmt.Fprintf(out, "   receiver got  %s\n   verified      %s\n", requests[0].Body, requests[0].Signatures.Text(p))
	}
	fmt.Fprintf(out, "   %s  %s\n", p.Status(d.Status), p.Dim(sc.why))
	return nil
}

// take returns the requests received for d. It checks that there is one per recorded attempt, in
// order, and that both signatures of each are valid.
func (t *demoTarget) take(d client.Delivery) ([]*listen.Request, error) {
	var requests []*listen.Request
	for i := range d.Attempts {
		var r *listen.Request
		select {
		case r = <-t.seen:
		default:
			return nil, fmt.Errorf("the receiver saw %d requests, the record has %d attempts", i, len(d.Attempts))
		}
		if r.DeliveryID != d.QueueID || r.Attempt != d.Attempts[i].Attempt {
			return nil, fmt.Errorf("the receiver got attempt %d of %q, expected attempt %d of %s", r.Attempt, r.DeliveryID, d.Attempts[i].Attempt, d.QueueID)
		}
		if !r.Signatures.Valid() {
			return nil, fmt.Errorf("attempt %d: signatures: %s", r.Attempt, r.Signatures.Text(false))
		}
		requests = append(requests, r)
	}
	return requests, nil
}

// printScene prints the recorded attempts and when each reached the receiver.
func (s *serverDemo) printScene(d client.Delivery, requests []*listen.Request, sentAt time.Time) {
	p := terminal.PainterFor(s.sh.Out)
	t := terminal.NewTable("ATTEMPT", "ARRIVED AFTER", "OUTCOME", "STATUS", "ERROR")
	for i, a := range d.Attempts {
		t.Add(terminal.Plain(fmt.Sprint(a.Attempt)), terminal.Plain(phrase.Duration(requests[i].At.Sub(sentAt))), terminal.Painted(a.Outcome, p.Status),
			terminal.Plain(terminal.StatusText(a.HTTPStatus)), terminal.Painted(terminal.ErrorText(a.Error), p.Dim))
	}
	t.Write(s.sh.Out, p, "   ")
}

// showDeadLetters lists the dead letter and the rejected delivery, and returns the former.
func (s *serverDemo) showDeadLetters() (dead client.Summary, err error) {
	out, p := s.sh.Out, terminal.PainterFor(s.sh.Out)
	s.beginScene("5  Failed deliveries are kept as dead letters")
	var found []client.Summary
	for _, status := range []engine.Status{engine.StatusDeadLetter, engine.StatusRejected} {
		page, err := s.api.DeliveriesPage(s.sh.Ctx, client.Filter{Status: status.String()})
		if err != nil {
			return dead, err
		}
		if len(page.Data) != 1 || page.Data[0].Status != status.String() {
			return dead, fmt.Errorf("status=%s lists %d deliveries instead of 1", status, len(page.Data))
		}
		found = append(found, page.Data...)
	}
	commands.PrintDeliveries(out, p, "   ", found)
	return found[0], nil
}

// replay repairs the receiver, replays a dead letter, and checks that one attempt delivers it.
func (s *serverDemo) replay(dead client.Summary) error {
	out, p := s.sh.Out, terminal.PainterFor(s.sh.Out)
	s.beginScene("6  The receiver is back: replay its dead letter")
	s.target.repaired.Store(true)
	defer s.target.repaired.Store(false)
	ctx, cancel := context.WithTimeout(s.sh.Ctx, deliveryTimeout)
	defer cancel()
	sentAt := time.Now()
	d, err := s.api.Replay(ctx, dead.QueueID)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "   POST /v1/deliveries/%s/replay\n", dead.QueueID)
	if d, err = s.api.WaitDelivery(ctx, d); err != nil {
		return err
	}
	if d.Status != engine.StatusDelivered.String() || len(d.Attempts) != dead.Attempts+1 {
		return fmt.Errorf("it is %s after %d attempts, not delivered after %d", d.Status, len(d.Attempts), dead.Attempts+1)
	}
	d.Attempts = d.Attempts[dead.Attempts:]
	requests, err := s.target.take(d)
	if err != nil {
		return err
	}
	s.printScene(d, requests, sentAt)
	fmt.Fprintf(out, "   %s  %s\n", p.Status(d.Status), p.Dim("with the same id and payload"))
	return nil
}

// printNext prints the command to type after the demo. It names the program as the user did,
// because the program may not be in PATH.
func (s *serverDemo) printNext(title string) {
	fmt.Fprintf(s.sh.Out, "%s\n\n  %s serve --dev --data-dir ./data\n\n", terminal.PainterFor(s.sh.Out).Bold(title), os.Args[0])
}

// stayUp sends sample traffic until the user stops the demo.
func (s *serverDemo) stayUp() error {
	h := &http.Client{Transport: &http.Transport{}, Timeout: deliveryTimeout}
	defer h.CloseIdleConnections()
	traffic := &samples{api: s.api, fanOut: &svixapi.Client{API: remote.API{Base: s.server.URL(), Token: s.account.APIKey, UserAgent: remote.UserAgent(), HTTP: h}}}
	defer traffic.close()
	portalURL, err := traffic.start(s.sh.Ctx)
	if err != nil {
		return fmt.Errorf("create the sample data: %w", err)
	}
	s.printCommands()
	s.printLinks(portalURL)
	s.printSamples()
	s.printComplaints(traffic.customers.repairURL)
	s.printNext("Ctrl-C stops the demo and deletes its data. Next, start your own server:")
	for began := time.Now(); ; {
		select {
		case <-time.After(orderPause(time.Since(began))):
			_ = traffic.sendOrder(s.sh.Ctx) // the user may have suspended the account or revoked its key
		case <-s.sh.Ctx.Done():
			return nil
		case err := <-s.ran:
			s.ran <- err // for close
			return err
		}
	}
}

// printLinks prints the addresses of the console and the portal, and the keys for signing in.
func (s *serverDemo) printLinks(portalURL string) {
	out, p := s.sh.Out, terminal.PainterFor(s.sh.Out)
	fmt.Fprintf(out, "%s\n\n  %s\n\n", p.Bold("Open the console to watch sample traffic and replay its failures:"), s.server.ConsoleURL())
	fmt.Fprintf(out, "  %s  %s\n", p.Dim("sign in with the key"), s.account.APIKey)
	fmt.Fprintf(out, "  %s  %s\n\n", p.Dim("or as the operator  "), s.adminToken)
	fmt.Fprintf(out, "%s\n\n  %s\n\n", p.Bold("Open the portal, where a customer manages endpoints:"), portalURL)
}

// printSamples names the samples that no complaint leads to.
func (s *serverDemo) printSamples() {
	out, p := s.sh.Out, terminal.PainterFor(s.sh.Out)
	fmt.Fprintf(out, "%s\n\n", p.Bold("Also in the console:"))
	for _, row := range [][2]string{
		{sampleInbox, "An inbox verifies and forwards payments. It has seen duplicates and a wrong secret."},
		{sampleApp, "Its endpoints show a filter, a script, ordered delivery and polling."},
		{sampleSchedule, "A schedule sends every minute."},
	} {
		fmt.Fprintf(out, "  %-14s%s\n", row[0], p.Dim(row[1]))
	}
	fmt.Fprintln(out)
}

// printComplaints prints the customers' troubles, and how to look for each.
func (s *serverDemo) printComplaints(repairURL string) {
	out, p := s.sh.Out, terminal.PainterFor(s.sh.Out)
	fmt.Fprintf(out, "%s\n\n", p.Bold("Four customers complain. Find out why, with the console's search field:"))
	for _, customer := range sampleCustomers {
		fmt.Fprintf(out, "  %-14s%s\n", customer.search, p.Dim(customer.complaint))
	}
	fmt.Fprintf(out, "\n  %s  curl %s\n\n", p.Dim("to repair Birch's server:"), repairURL)
}

// printCommands prints requests to try.
func (s *serverDemo) printCommands() {
	p := terminal.PainterFor(s.sh.Out)
	fmt.Fprintf(s.sh.Out, `%s

  curl -sS %s/v1/deliveries -H 'Authorization: Bearer %s'
  curl -sS %s/v1/send -H 'Authorization: Bearer %s' -H 'Content-Type: application/json' \
    -d '{"target":"%s%s","body":{"hello":"world"},"sign":true}'

  %s

`, p.Bold("The server is still running. Try it from another terminal:"), s.server.URL(), s.account.APIKey, s.server.URL(), s.account.APIKey,
		s.target.url, pathFlaky, p.Dim("receiver paths: "+pathOrders+" "+pathFlaky+" "+pathRefusing+" "+pathBroken))
}
