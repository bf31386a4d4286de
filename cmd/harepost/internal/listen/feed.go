package listen

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/provider"
	"github.com/harepost/harepost/internal/weburl"
)

const (
	// endpointUID names the polling endpoint that all relays of an application share.
	endpointUID = fanout.ListenUID

	// pollWait is how long a poll waits for a message. It is below the idle timeouts of common proxies.
	pollWait = 20 * time.Second

	// startRetries bounds the retries until the relay runs, so that a wrong --url is an error.
	startRetries    = 2
	firstRetryDelay = 250 * time.Millisecond
	maxRetryDelay   = 10 * time.Second
)

// A message is one item of a polling endpoint, or of an application's list.
type message struct {
	ID        string        `json:"id"`
	EventType string        `json:"eventType"`
	Timestamp time.Time     `json:"timestamp"`
	Offset    uint64        `json:"offset"`
	DeliverAt time.Time     `json:"deliverAt"` // only from a polling endpoint
	IsTest    bool          `json:"test"`
	Request   *exactRequest `json:"request"` // nil if the payload has expired
}

type exactRequest struct {
	Method     string            `json:"method"`
	Query      string            `json:"query"`
	Headers    []provider.Header `json:"headers"`
	Body       []byte            `json:"bodyBase64"`
	VerifiedBy *providerRef      `json:"verifiedBy"`
}

type page struct {
	Data     []message `json:"data"`
	Iterator string    `json:"iterator"`
	Done     bool      `json:"done"`
	Missed   uint64    `json:"missed"`
	IsLeased bool      `json:"leased"`
}

// A feed is one consumer of a polling endpoint.
type feed struct {
	session  *remote.Session
	note     func(format string, args ...any)
	consumer string

	// open sets these.
	app       remote.Route
	endpoint  string       // its id, so that a successor with another secret is not taken for it
	createdAt time.Time    // of the endpoint; zero with its own token
	secret    string       // of the endpoint
	inbox     *providerRef // nil for an application, and if a token has not seen a verified message

	hasPollToken bool // the credential can only poll, seek and commit
	isRunning    bool // requests are retried without limit
}

// call makes a request, and repeats it until Harepost itself accepts or refuses it. Any other response
// may be from a proxy whose server restarts, or from the sign-in page of a laptop's new network.
func (f *feed) call(ctx context.Context, method string, route remote.Route, in, out any) error {
	api, isAway := f.session.API, false
	api.HTTP = new(*api.HTTP)
	if _, isPoll := out.(*page); isPoll {
		api.HTTP.Timeout += pollWait
	}
	err := apicall.Retry(ctx, func(err error, n int) (time.Duration, bool) {
		delay := apicall.Backoff(firstRetryDelay, maxRetryDelay, n)
		if refused, ok := errors.AsType[*client.Error](err); ok {
			isTemporary := refused.Status >= 500 || refused.Status == http.StatusTooManyRequests || refused.Status == http.StatusRequestTimeout
			if !isTemporary && refused.RequestID != "" {
				return 0, false
			}
			delay += refused.RetryAfter
		}
		if !f.isRunning {
			return delay, n < startRetries && delay <= maxRetryDelay
		}
		if failed, ok := errors.AsType[*url.Error](err); ok {
			err = failed.Err
			f.session.CloseIdleConnections() // after sleep they are dead, and HTTP/2 would use them again
		}
		if !isAway {
			f.note("Waiting for the server at %s, which keeps the messages: %s", weburl.Mask(f.session.URL), err)
		}
		isAway = true
		return delay, true
	}, new(int), func() error {
		_, err := api.Do(ctx, method, route.Path, in, out)
		return err
	})
	if isAway && err == nil {
		f.note("The server responds again.")
	}
	return err
}

func (f *feed) get(ctx context.Context, route remote.Route, out any) error {
	return f.call(ctx, http.MethodGet, route, nil, out)
}

var apps, inboxes = remote.At(remote.SvixRoot + "/app"), remote.At(remote.SvixRoot + "/inbox")

// open finds the application and its polling endpoint, and creates that if it is missing.
func (f *feed) open(ctx context.Context, flags *relayFlags) (err error) {
	t := flags.token
	switch {
	case t == nil:
		if err = f.findApplication(ctx, flags); err != nil {
			return err
		}
		return f.openEndpoint(ctx)
	case t.Endpoint != "":
		f.app, f.endpoint, f.secret, f.hasPollToken = apps.Item(t.App), t.Endpoint, t.Secret, true
	default:
		f.app = apps.Item(t.App)
		err = f.openEndpoint(ctx)
	}
	var first page // a token cannot read an inbox, but a message names its provider
	if err == nil {
		err = f.get(ctx, f.poller().Query(url.Values{"limit": {"1"}, "with_request": {"true"}}), &first)
	}
	if len(first.Data) > 0 && first.Data[0].Request != nil {
		f.inbox = first.Data[0].Request.VerifiedBy
	}
	return err
}

func (f *feed) findApplication(ctx context.Context, flags *relayFlags) error {
	var found struct {
		ID string `json:"id"`
		providerRef
	}
	name := flags.Inbox
	if name == "" {
		if err := f.get(ctx, apps.Item(flags.App), &found); err != nil {
			return fmt.Errorf("application %s: %w", flags.App, err)
		}
		name = found.ID // it may be an inbox too
	}
	switch err := f.get(ctx, inboxes.Item(name), &found); {
	case err == nil:
		f.inbox = &found.providerRef
	case flags.Inbox != "" && svixapi.HasStatus(err, http.StatusNotFound):
		return fmt.Errorf("inbox %s: %w (see `harepost inboxes list`)", name, err)
	case flags.Inbox != "" || !svixapi.HasStatus(err, http.StatusNotFound, http.StatusForbidden):
		return err
	}
	f.app = apps.Item(found.ID)
	return nil
}

func (f *feed) openEndpoint(ctx context.Context) error {
	var e struct {
		ID                string `json:"id"`
		Polling, Disabled bool
		CreatedAt         time.Time
	}
	all := f.app.Sub("/endpoint")
	err := f.get(ctx, all.Item(endpointUID), &e)
	if svixapi.HasStatus(err, http.StatusNotFound) {
		// The server's own choice may be an Ed25519 key, whose private half it does not reveal.
		in := map[string]any{"uid": endpointUID, "polling": true, "description": fanout.ListenDescription, "secret": fanout.NewSecret(false)}
		if err = f.call(ctx, http.MethodPost, all, in, &e); svixapi.HasStatus(err, http.StatusConflict) { // another relay was first
			err = f.get(ctx, all.Item(endpointUID), &e)
		}
	}
	switch {
	case err != nil:
		return fmt.Errorf("open the polling endpoint %q: %w", endpointUID, err)
	case !e.Polling:
		return exit.With(exit.Conflict, fmt.Errorf("the endpoint with the uid %q has a URL, and this command needs that uid for its polling endpoint: give it another", endpointUID))
	case e.Disabled:
		f.note("warning: the polling endpoint %q is disabled, and gets no messages until it is enabled", endpointUID)
	}
	var secret struct {
		Key string `json:"key"`
	}
	if err := f.get(ctx, all.Item(e.ID).Sub("/secret"), &secret); err != nil {
		return fmt.Errorf("read the polling endpoint's secret: %w", err)
	}
	f.endpoint, f.createdAt, f.secret = e.ID, e.CreatedAt, secret.Key
	return nil
}

func (f *feed) poller() remote.Route { return f.app.Sub("/poller").Item(f.endpoint) }

func (f *feed) consumers() remote.Route {
	return f.app.Sub("/polling-endpoint").Item(f.endpoint).Sub("/consumer")
}

// A position is a consumer as the server lists it.
type position struct {
	Name            string
	Offset, Waiting uint64
	OldestAt        time.Time // of the waiting messages
}

// locate returns the position of a consumer, or nil if there is none with that name.
func (f *feed) locate(ctx context.Context, name string) (*position, error) {
	var list struct{ Data []*position }
	err := f.get(ctx, f.consumers(), &list)
	if i := slices.IndexFunc(list.Data, func(p *position) bool { return p.Name == name }); i >= 0 {
		return list.Data[i], err
	}
	return nil, err
}

// join returns the number of the consumer's waiting messages. It creates a missing consumer after the
// latest message.
func (f *feed) join(ctx context.Context) (waiting uint64, isNew bool, err error) {
	switch p, err := f.locate(ctx, f.consumer); {
	case err != nil:
		return 0, false, err
	case p != nil:
		return p.Waiting, false, nil
	}
	_, err = f.poll(ctx, 0)
	return 0, true, err
}

// poll returns the consumer's next messages. It takes no lease, so a restarted relay resumes immediately.
func (f *feed) poll(ctx context.Context, wait time.Duration) (p page, err error) {
	query := url.Values{"wait_ms": {fmt.Sprint(wait.Milliseconds())}, "with_request": {"true"}, "lease_duration_ms": {"0"}, "starting_position": {"latest"}}
	err = f.get(ctx, f.consumers().Item(f.consumer).Query(query), &p)
	return p, err
}

// commit confirms the messages up to an offset. It outlasts ctx briefly, or Ctrl-C would repeat a message.
func (f *feed) commit(ctx context.Context, offset uint64) error {
	route, in := f.consumers().Item(f.consumer).Sub("/commit"), map[string]uint64{"offset": offset}
	err := f.call(ctx, http.MethodPost, route, in, nil)
	if err != nil && ctx.Err() != nil {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		if _, err = f.session.API.Do(last, http.MethodPost, route.Path, in, nil); err != nil {
			f.note("The last message is not confirmed, so the next start posts it again.")
		}
	}
	return err
}

func (f *feed) seek(ctx context.Context, to time.Time) error {
	return f.call(ctx, http.MethodPost, f.poller().Sub("/consumer").Item(f.consumer).Sub("/seek"), map[string]string{"after": timeText(to)}, nil)
}

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }
