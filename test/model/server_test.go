package model

import (
	"bytes"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
)

// retrySchedule is short, so that messages use up their attempts within a script.
var retrySchedule = []time.Duration{5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute}

const (
	adminToken = "the-admin-token-of-the-model-test"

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

// An errorLog collects the errors that a server logs, and any other line with an unset time.
type errorLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *errorLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if bytes.Contains(line, []byte("level=ERROR")) || findUnsetTime(line) != "" {
		l.lines = append(l.lines, string(line))
	}
	return len(line), nil
}

// except returns the lines whose message begins with none of the texts.
func (l *errorLog) except(messages []string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(slices.DeleteFunc(slices.Clone(l.lines), func(line string) bool {
		return slices.ContainsFunc(messages, func(m string) bool { return strings.Contains(line, `level=ERROR msg="`+m) })
	}), "")
}

// startServer starts a server. adjust may be nil, or changes the options.
func startServer(c config, fs vfs.FS, now func() time.Time, adjust func(*engine.Options)) (s *server, err error) {
	s = &server{network: newNetwork(now)}
	logger := slog.New(slog.NewTextHandler(&s.errors, nil))
	o := engine.Options{
		FS: fs, Now: now, Transport: s.network, Logger: logger,
		BreakerFailures: c.BreakerFailures,
		LogSegmentBytes: 64 << 10,
		State:           state.Options{CacheBytes: 1 << 20, MemTableBytes: 256 << 10, InMemoryDeliveries: c.InMemory},
		FanOut:          engine.FanOutOptions{RetrySchedule: retrySchedule, DisableAfter: disableAfter},
		Failed:          func(err error) { logger.Error("the engine failed", "error", err) },
	}
	if adjust != nil {
		adjust(&o)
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
	if s.api, err = api.New(s.engine, api.Options{AdminToken: adminToken, OpenSignup: true, TrustedAccounts: true, Logger: logger}); err != nil {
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

// call makes an API request that must get one of the statuses, and returns the response's body.
func (w *world) call(method, path string, body object, want ...int) []byte {
	res := w.request(w.key, method, path, body)
	if got := res.StatusCode(); !slices.Contains(want, got) {
		w.checkErrors(w.server) // the log has the reason for a 500
		w.failf("%s %s: status %d, want %v: %s", method, path, got, want, res.Body())
	}
	return res.Body()
}

// request makes an API request with a token, which may be empty.
func (w *world) request(token, method, path string, body object) *fasthttp.Response {
	var ctx fasthttp.RequestCtx
	ctx.Init2(noConn{}, nil, false)
	req := &ctx.Request
	req.Header.SetMethod(method)
	req.SetRequestURI("http://harepost" + path)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if body != nil {
		text, err := json.Marshal(body)
		w.must(err)
		req.Header.SetContentType("application/json")
		req.SetBody(text)
	}
	w.server.api.Handler()(&ctx)
	return &ctx.Response
}

// A noConn has the methods of a connection that handlers call. A socket would stop the bubble's clock.
type noConn struct{ net.Conn }

func (noConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (noConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (noConn) SetWriteDeadline(time.Time) error { return nil }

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
