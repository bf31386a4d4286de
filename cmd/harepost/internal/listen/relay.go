package listen

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/provider"
	"github.com/harepost/harepost/internal/wake"
)

const (
	maxAttempts       = 3
	firstAttemptDelay = 500 * time.Millisecond

	// slowResponse is after how long a note says that the handler has not responded.
	slowResponse = 10 * time.Second

	// maxShownBytes bounds the part of an error's body that is printed.
	maxShownBytes = 300

	// maxSkippedTypes bounds the notes about event types that --events leaves out.
	maxSkippedTypes = 20
)

// A relay posts the messages of a feed to a local server.
type relay struct {
	cmd    *Cmd
	sh     *terminal.Shell
	feed   feed
	local  *forwarder // nil with --print-secret alone
	signer signer

	shownSecret    string          // what the handler was last told to verify with
	earlier        map[string]bool // the ids that --since has read from the application
	skippedTypes   []string        // those that a note has named
	posted, failed int             // messages
	confirmed      uint64          // the offset of the last commit; 0 before the first
}

// relay forwards a server's messages until --count is reached or the user interrupts it.
func (c *Cmd) relay(sh *terminal.Shell) (err error) {
	r := &relay{cmd: c, sh: sh, earlier: map[string]bool{}}
	if c.ForwardTo != "" {
		if r.local, err = newLocalForwarder(c.ForwardTo, c.SkipVerify); err != nil {
			return err
		}
		defer r.local.close()
	}
	session, err := c.ProvideSession()
	if err != nil {
		return err
	}
	defer session.CloseIdleConnections()
	r.feed = feed{session: session, note: r.note, consumer: c.Consumer}
	switch err = r.run(sh.Ctx); {
	case r.feed.isRunning && sh.Ctx.Err() != nil:
		return nil
	case err != nil:
		return r.explain(err)
	case r.failed > 0:
		return exit.With(exit.Failed, fmt.Errorf("listen: the local server did not accept %s", phrase.Plural(r.failed, "message", "messages")))
	}
	return nil
}

// note prints a line about the relay itself. Its arguments may come from the network.
func (r *relay) note(format string, args ...any) {
	fmt.Fprintln(r.sh.Err, terminal.Printable(fmt.Sprintf(format, args...)))
}

// explain adds advice and an exit status to an error of the server.
func (r *relay) explain(err error) error {
	switch hasToken := r.cmd.token != nil; {
	case hasToken && svixapi.HasStatus(err, http.StatusUnauthorized):
		return exit.With(exit.NotAllowed, fmt.Errorf("%w: --token has expired, was revoked or is another server's, or its endpoint was deleted: get a new one", err))
	case hasToken && svixapi.HasStatus(err, http.StatusForbidden):
		return exit.With(exit.NotAllowed, fmt.Errorf("%w: --token must be allowed to create endpoints, read their secrets and read payloads", err))
	case r.feed.isRunning && svixapi.HasStatus(err, http.StatusNotFound):
		return exit.With(exit.NotFound, errors.New("the polling endpoint or its application was deleted: start the command again for a new endpoint, which has another secret"))
	case exit.StatusOf(err) != exit.Failed: // it has its status
		return err
	}
	return r.feed.session.Explain(err)
}

func (r *relay) run(ctx context.Context) (err error) {
	if err := r.feed.open(ctx, &r.cmd.relayFlags); err != nil {
		return err
	}
	if r.signer, err = newSigner(r.feed.secret); err != nil {
		return exit.With(exit.Conflict, err)
	}
	p, err := r.feed.inbox.find()
	if err != nil {
		return err
	}
	if former := r.cmd.formerConsumer; former != "" && r.cmd.Replay == "" {
		found, err := r.feed.locate(ctx, former)
		if err != nil {
			return err
		} else if found != nil { // it keeps its position
			r.feed.consumer = former
		}
	}
	if r.cmd.PrintSecret {
		if _, _, err = r.feed.join(ctx); err == nil {
			fmt.Fprintln(r.sh.Out, terminal.Printable(r.signer.secretFor(p)))
		}
		return err
	}
	r.showSecret(p)
	if r.cmd.Replay != "" {
		return r.replay(ctx)
	}
	unlock, err := lockConsumer(r.feed.endpoint, r.feed.consumer)
	if err != nil {
		return err
	}
	defer unlock()
	earlier, err := r.start(ctx)
	if err != nil {
		return err
	}
	r.note("Forwarding to %s, stop with Ctrl-C.", r.local.to)
	r.feed.isRunning = true
	for _, m := range earlier {
		if err = r.feed.readRequest(ctx, &m); err == nil {
			err = r.deliver(ctx, &m)
		}
		r.earlier[m.ID] = true
		if err != nil || r.isDone() {
			return err
		}
	}
	for err == nil && !r.isDone() {
		err = r.forwardPage(ctx)
	}
	return err
}

func (r *relay) isDone() bool { return r.cmd.Count > 0 && r.posted >= r.cmd.Count }

// showSecret prints the secret that a handler needs for p's format, unless it has been printed. p may be nil.
func (r *relay) showSecret(p *provider.Provider) {
	if r.shownSecret == "" {
		r.shownSecret = r.signer.secret
		r.note("Signing secret: %s", r.shownSecret)
	}
	if secret := r.signer.secretFor(p); p != nil && secret != r.shownSecret {
		r.shownSecret = secret
		r.note("In place of %s's %s: %s", p.Title, p.SecretName, secret)
	}
}

// start positions the consumer, and returns the messages of --since that precede the endpoint.
func (r *relay) start(ctx context.Context) (earlier []message, err error) {
	f, since := &r.feed, r.cmd.Since.Ago(time.Now())
	if since.IsZero() {
		waiting, isNew, err := f.join(ctx)
		if err == nil && isNew {
			r.note("The new consumer %s starts with the next message.", f.consumer)
		} else if err == nil {
			r.note("The consumer %s resumes, with %s waiting.", f.consumer, phrase.Plural(waiting, "message", "messages"))
		}
		return nil, err
	}
	if f.hasPollToken {
		r.note("A polling endpoint's token reads no message from before that endpoint was created.")
	} else if earlier, err = f.listEarlier(ctx, since, r.wants); err != nil {
		return nil, err
	}
	if len(earlier) > 0 {
		r.note("First come %s from before the polling endpoint. Any scheduled ones among them come now.", phrase.Plural(len(earlier), "message", "messages"))
	}
	p, err := f.locate(ctx, f.consumer)
	if err != nil {
		return nil, err
	} else if p != nil && p.Waiting > 0 && p.OldestAt.Before(since) {
		r.note("The consumer %s is further back than --since, and resumes with %s waiting.", f.consumer, phrase.Plural(p.Waiting, "message", "messages"))
		return earlier, nil
	}
	if err = f.seek(ctx, since); err == nil {
		r.note("The consumer %s goes back to %s.", f.consumer, since.Format(time.DateTime))
	}
	return earlier, err
}

// wants reports whether a message passes --events. It names each skipped type once, which reveals a typo.
func (r *relay) wants(m *message) bool {
	filter := fanout.Endpoint{EventTypes: r.cmd.Events, OfInbox: r.feed.inbox != nil || m.Request != nil && m.Request.VerifiedBy != nil}
	isWanted := filter.Subscribes(m.EventType, nil)
	if !isWanted && len(r.skippedTypes) < maxSkippedTypes && !slices.Contains(r.skippedTypes, m.EventType) {
		r.skippedTypes = append(r.skippedTypes, m.EventType)
		r.note("Skipping the messages of the type %s, which is not in --events.", m.EventType)
	}
	return isWanted
}

// forwardPage waits for messages, posts them and confirms them.
func (r *relay) forwardPage(ctx context.Context) error {
	began := time.Now()
	p, err := r.feed.poll(ctx, pollWait)
	switch {
	case err != nil:
		return err
	case p.Missed > 0:
		r.note("Missed %s, which the server's retention has dropped.", phrase.Plural(p.Missed, "message", "messages"))
	case p.IsLeased:
		r.note("Another program holds the messages of the consumer %s: stop it, or choose another --consumer.", r.feed.consumer)
	case len(p.Data) == 0 && p.Done: // a server that shuts down lets no poll wait
		_ = wake.After(ctx, firstRetryDelay-time.Since(began))
	}
	if err := r.noteMove(ctx, &p); err != nil {
		return err
	}
	for i := 0; i < len(p.Data) && !r.isDone(); i++ {
		m := &p.Data[i]
		if r.wants(m) && !r.earlier[m.ID] {
			if err := r.deliver(ctx, m); err != nil {
				return err
			}
		} else if i < len(p.Data)-1 {
			continue // a later commit includes it
		}
		if err := r.feed.commit(ctx, m.Offset); svixapi.HasStatus(err, http.StatusUnprocessableEntity) {
			r.note("The server does not have %s any more, because it was restored or retention has dropped it. Messages may come again.", m.ID)
			return nil
		} else if err != nil {
			return err
		}
		r.confirmed = m.Offset
	}
	return nil
}

// noteMove says so if the page that was just polled does not follow the relay's last commit.
func (r *relay) noteMove(ctx context.Context, polled *page) error {
	p, err := r.feed.locate(ctx, r.feed.consumer)
	if err != nil || p == nil {
		return err
	}
	switch {
	case r.confirmed == 0 || polled.Missed > 0: // the server moves it past dropped messages
	case p.Offset < r.confirmed:
		r.note("Another process has moved the consumer %s back, so messages come again.", p.Name)
	case p.Offset > r.confirmed:
		r.note("Another process has moved the consumer %s forward, so messages are skipped here. If it runs on another machine, give each its own --consumer.", p.Name)
	}
	r.confirmed = p.Offset
	return nil
}

// replay posts the message of --replay.
func (r *relay) replay(ctx context.Context) error {
	m, err := r.feed.find(ctx, r.cmd.Replay)
	if err == nil && m.Request == nil {
		err = exit.With(exit.NotFound, errors.New("its payload has expired or was expunged"))
	}
	if err != nil {
		return fmt.Errorf("message %s: %w", r.cmd.Replay, err)
	}
	return r.deliver(ctx, &m)
}

// deliver posts a message until the local server accepts it, or it has had its attempts. A request that
// gets no connection is no attempt. After an error, the message must not be confirmed.
func (r *relay) deliver(ctx context.Context, m *message) error {
	if m.Request == nil {
		r.note("Skipped %s (%s), whose payload has expired or was expunged.", m.ID, m.EventType)
		return nil
	}
	p, err := m.Request.VerifiedBy.find()
	if err != nil {
		return err
	}
	r.showSecret(p)
	if m.DeliverAt.After(time.Now()) {
		r.note("%s is scheduled for %s. It comes now, whereas an endpoint gets it then.", m.ID, m.DeliverAt.Local().Format(time.DateTime))
	}
	for number, failures := 1, 0; ; {
		a, err := r.post(ctx, m, p)
		switch fatal := r.local.checkTLS(err); {
		case fatal != nil:
			return fatal
		case err != nil && ctx.Err() != nil:
			return ctx.Err()
		case isUnreached(err):
			r.awaitLocal(ctx)
			continue
		}
		// A local proxy responds so while the handler is stopped or stands at a breakpoint.
		isAway := a.Status >= http.StatusBadGateway && a.Status <= http.StatusGatewayTimeout
		if !isAway {
			failures++
		}
		a.Number, a.IsLast = number, a.Status/100 == 2 || failures == maxAttempts || r.cmd.Replay != ""
		if r.cmd.JSON || !isAway || number <= maxAttempts {
			r.print(&a)
		}
		if a.IsLast {
			r.finish(&a)
			return nil
		}
		if isAway && number == maxAttempts {
			r.note("Waiting for the handler behind %s, and no message is lost meanwhile. To skip this one, stop with Ctrl-C and run: %s", r.local.to.Host, r.skipCommand(m))
		}
		_ = wake.After(ctx, apicall.Backoff(firstAttemptDelay, maxRetryDelay, number-1))
		number++
		if err != nil {
			r.awaitLocal(ctx)
		}
	}
}

// skipCommand returns the command that moves the relay's consumer past a message.
func (r *relay) skipCommand(m *message) string {
	after := timeText(m.Timestamp.Add(time.Millisecond))
	return fmt.Sprintf("harepost consumers seek %s %s %s --since %s%s", path.Base(r.feed.app.Path), r.feed.endpoint, r.feed.consumer, after, r.cmd.AccountFlag())
}

// post makes one request with a fresh signature.
func (r *relay) post(ctx context.Context, m *message, p *provider.Provider) (Attempt, error) {
	began, uri := time.Now(), provider.WithQuery("/", m.Request.Query)
	target, err := r.local.target(uri)
	var response httpResponse
	if err == nil {
		response, err = r.exchange(ctx, &Request{Method: m.Request.Method, URI: uri, Header: r.signer.sign(m, p, target, began), Body: m.Request.Body})
	}
	a := Attempt{
		At: began.UTC(), MessageID: m.ID, EventType: m.EventType, Status: response.Status, Error: forwardErrorText(err),
		Millis: time.Since(began).Milliseconds(),
	}
	if a.Status/100 != 2 {
		a.Location = response.Header.Get("Location")
		a.Body = strings.Join(strings.Fields(strings.ToValidUTF8(string(response.Body[:min(len(response.Body), maxShownBytes)]), "")), " ")
	}
	return a, err
}

// exchange waits for the handler's response for as long as that takes, and says so if it is slow.
func (r *relay) exchange(ctx context.Context, req *Request) (httpResponse, error) {
	noted := make(chan struct{})
	slow := time.AfterFunc(slowResponse, func() {
		defer close(noted)
		r.note("Waiting for the handler's response. An endpoint's attempt would soon time out.")
	})
	response, err := r.local.exchange(ctx, req)
	if !slow.Stop() {
		<-noted
	}
	return response, err
}

// finish counts a message after its last attempt.
func (r *relay) finish(a *Attempt) {
	r.posted++
	if a.Status/100 == 2 {
		return
	}
	r.failed++
	if r.cmd.Replay == "" {
		r.note("Skipped %s after %d attempts. To replay it: %s", a.MessageID, a.Number, r.cmd.replayCommand(a.MessageID))
	}
	if r.failed == 1 && (a.Status == http.StatusBadRequest || a.Status == http.StatusUnauthorized) {
		r.note("If the handler refuses the signature, let it verify with %s", r.shownSecret)
	}
}

// awaitLocal returns when the local server is up, or ctx has ended.
func (r *relay) awaitLocal(ctx context.Context) {
	err := r.local.probe(ctx)
	if err == nil || ctx.Err() != nil {
		return
	}
	r.note("Waiting for %s, and no message is lost meanwhile: %s", r.local.to.Host, err)
	for err != nil && wake.After(ctx, firstRetryDelay) == nil {
		err = r.local.probe(ctx)
	}
}

// An Attempt is one request to the local server, as listen --forward-to --json prints it.
type Attempt struct {
	At        time.Time `json:"at"`
	MessageID string    `json:"message_id"`
	EventType string    `json:"event_type"`
	Number    int       `json:"attempt"`
	Status    int       `json:"status,omitempty"` // 0 without a response
	Error     string    `json:"error,omitempty"`
	Location  string    `json:"location,omitempty"`      // of a redirect
	Body      string    `json:"response_body,omitempty"` // the beginning of a failure's
	Millis    int64     `json:"duration_ms"`
	IsLast    bool      `json:"last"` // the message gets no further attempt
}

func (r *relay) print(a *Attempt) {
	if r.cmd.JSON {
		terminal.PrintJSONLine(r.sh.Out, a)
		return
	}
	p := terminal.PainterFor(r.sh.Out)
	outcome, attempt := p.Red(terminal.Printable(a.Error)), ""
	if a.Status != 0 {
		outcome = statusText(p, a.Status)
	}
	if a.Number > 1 {
		attempt = fmt.Sprintf("  attempt %d", a.Number)
	}
	fmt.Fprintf(r.sh.Out, "%s  %s  %s  %s  %d ms%s\n", p.Dim(a.At.Local().Format(clockFormat)), p.Bold(terminal.Printable(a.EventType)),
		terminal.Printable(a.MessageID), outcome, a.Millis, attempt)
	switch {
	case a.Number > 1 && !a.IsLast:
	case a.Location != "" && a.Status/100 == 3:
		r.note("  It redirects to %s, and no redirect is followed: if that is the handler, use it as --forward-to.", a.Location)
	case a.Body != "":
		r.note("  %s", a.Body)
	}
}
