package model

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
)

// retrySchedule is short, so that messages use up their attempts within a script.
var retrySchedule = []time.Duration{5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute}

const (
	disableAfter = 10 * time.Minute

	// reportFailuresAfter is how long an endpoint may fail before an operational webhook says so.
	reportFailuresAfter = 2 * time.Minute
)

// A config holds the options that vary between runs.
type config struct {
	InMemory        int // deliveries; the others are evicted to Pebble
	BreakerFailures int
	Encrypted       bool
	Leaps           bool // of the clock
}

// A server is one run of the program, from a start to a stop or a power cut.
type server struct {
	engine  *engine.Engine
	api     *api.Server
	network *network
	errors  errorLog
}

// An errorLog collects the errors that a server logs, except those about the clock.
type errorLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *errorLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !bytes.Contains(line, []byte("the clock has jumped")) {
		l.lines = append(l.lines, string(line))
	}
	return len(line), nil
}

func (l *errorLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "")
}

func startServer(c config, fs vfs.FS, now func() time.Time) (s *server, err error) {
	s = &server{network: newNetwork(now)}
	logger := slog.New(slog.NewTextHandler(&s.errors, &slog.HandlerOptions{Level: slog.LevelError}))
	o := engine.Options{
		FS: fs, Now: now, Transport: s.network, Logger: logger,
		BreakerFailures: c.BreakerFailures,
		LogSegmentBytes: 64 << 10,
		State:           state.Options{CacheBytes: 1 << 20, MemTableBytes: 256 << 10, YoungDeliveries: c.InMemory},
		FanOut:          engine.FanOutOptions{RetrySchedule: retrySchedule, DisableAfter: disableAfter},
		Failed:          func(err error) { logger.Error("the engine failed", "error", err) },
	}
	if c.Encrypted {
		line, err := seal.NewKeyLine(strings.NewReader(strings.Repeat("k", 64)), "model")
		if err == nil {
			o.Keyring, err = seal.ParseKeyring([]byte(line))
		}
		if err != nil {
			return nil, err
		}
	}
	if s.engine, err = engine.Open("data", o); err != nil {
		return nil, err
	}
	if s.api, err = api.New(s.engine, api.Options{OpenSignup: true, TrustedAccounts: true, Logger: logger}); err != nil {
		return nil, errors.Join(err, s.engine.Close())
	}
	return s, nil
}

// stop returns when the attempts in flight have ended.
func (s *server) stop() error {
	return errors.Join(s.api.Shutdown(context.Background()), s.engine.Close())
}

// kill stops the server without waiting for responses.
func (s *server) kill() error {
	close(s.network.cut)
	return s.stop()
}

// verifyState checks the files of a stopped server, as `harepost verify` does.
func verifyState(fs vfs.FS) error {
	st, err := state.Open("data/state", state.Options{
		FS: fs, MustExist: true, NoCompactions: true, CacheBytes: 1 << 20, MemTableBytes: 256 << 10, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	report, err := st.Verify()
	if len(report.Findings) > 0 {
		err = errors.Join(err, fmt.Errorf("findings: %v", report.Findings))
	}
	return errors.Join(err, st.Close())
}

// object is a JSON object in a request.
type object = map[string]any

// call makes an API request that must get one of the statuses, and returns the response.
func (w *world) call(method, path string, body object, want ...int) []byte {
	var req fasthttp.Request
	req.Header.SetMethod(method)
	req.SetRequestURI("http://harepost" + path)
	if w.key != "" {
		req.Header.Set("Authorization", "Bearer "+w.key)
	}
	if body != nil {
		text, err := json.Marshal(body)
		w.must(err)
		req.Header.SetContentType("application/json")
		req.SetBody(text)
	}
	var ctx fasthttp.RequestCtx
	ctx.Init(&req, nil, nil)
	w.server.api.Handler()(&ctx)
	if got := ctx.Response.StatusCode(); !slices.Contains(want, got) {
		w.failf("%s %s: status %d, want %v: %s", method, path, got, want, ctx.Response.Body())
	}
	return ctx.Response.Body()
}

func decode[T any](w *world, text []byte) (v T) {
	w.must(json.Unmarshal(text, &v))
	return v
}

func get[T any](w *world, path string) T { return decode[T](w, w.call("GET", path, nil, 200)) }

// pageSize is small, so that lists have several pages.
const pageSize = 20

// list returns all pages of a list of either API. path ends in ? or &.
func list[T any](w *world, path string) (items []T) {
	for from := ""; ; {
		page := get[struct {
			Data     []T    `json:"data"`
			Cursor   string `json:"next_cursor"`
			Iterator string `json:"iterator"`
			Done     bool   `json:"done"`
		}](w, fmt.Sprint(path, "limit=", pageSize, from))
		switch items = append(items, page.Data...); {
		case page.Cursor != "":
			from = "&cursor=" + page.Cursor
		case page.Iterator != "" && !page.Done:
			from = "&iterator=" + page.Iterator
		default:
			return items
		}
	}
}
