// Package forwarder has the two baselines. The stateless forwarder shows the cost of HTTP alone: it
// has no disk, retries, history, address checks or authentication. The log-only forwarder also
// syncs each request to a file before it responds, which is the least that a durable system does.
// Changing their speed changes every ratio.
//
// A send goes out through fasthttp's client. A message goes to the endpoints of its application
// through a [connPool], which keeps connections to thousands of hosts as the server does.
package forwarder

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/loopback"
	"github.com/harepost/harepost/internal/osfile"
)

// Options configure a Forwarder.
type Options struct {
	// Workers is the number of concurrent outbound requests. Default: 256.
	Workers int
	// QueueRequests bounds the queue between the server and the workers. When it is full, a request
	// waits up to queueWait and then gets a 503. Default: 1,024.
	QueueRequests int
	// Timeout, if set, limits the wait for the response to a send.
	Timeout time.Duration
	// CA is the PEM text of additional authorities that https targets may use.
	CA string
	// Resolver is the name server for the hosts of endpoints, as HOST:PORT. Without it they must be
	// addresses.
	Resolver string
	// LogPath, if set, is the file to create for the log. It selects the log-only forwarder.
	LogPath string
	// LogBytes is the size of that file, a multiple of 4. Default: 64 MiB.
	LogBytes int64
	// FS holds that file. Default: the disk.
	FS vfs.FS `json:"-"`
}

const (
	// queueWait bounds how long a request waits for space in the queue.
	queueWait = 5 * time.Second
	dialWait  = 5 * time.Second
	// maxHosts bounds the destinations of one forwarder.
	maxHosts = 1024
)

// A Forwarder accepts the engine's send requests, responds with 202 and forwards each body to its
// target. It never retries a send, so a failed one is lost. It also accepts Svix's messages, whose
// deliveries it repeats immediately.
type Forwarder struct {
	server  *loopback.Server
	log     *ringLog // nil if stateless
	queue   chan *job
	pool    sync.Pool // of *job
	workers sync.WaitGroup
	closing sync.Once
	err     error // returned by Close

	// hosts is copied on write, so that workers read it without a lock.
	hosts   atomic.Pointer[map[string]*fasthttp.HostClient]
	hostsMu sync.Mutex

	apps       applications
	conns      connPool
	sweeping   sync.WaitGroup
	stopSweeps chan struct{}

	roots    *x509.CertPool // nil: the system's
	maxConns int
	timeout  time.Duration
	lost     atomic.Uint64
}

// A job is a queued request. It owns its bytes, because fasthttp reuses its buffers.
type job struct {
	target, method, body []byte
	position             int64     // in the log
	endpoint             *endpoint // nil for a send; otherwise body is the whole request
}

// New listens on a free port of 127.0.0.1 and serves until Close.
func New(o Options) (*Forwarder, error) {
	o.Workers = cmp.Or(o.Workers, 256)
	o.QueueRequests = cmp.Or(o.QueueRequests, 1024)
	f := &Forwarder{
		queue:    make(chan *job, o.QueueRequests),
		pool:     sync.Pool{New: func() any { return new(job) }},
		maxConns: o.Workers,
		timeout:  o.Timeout,

		apps:       applications{endpoints: map[string][]*endpoint{}},
		stopSweeps: make(chan struct{}),
	}
	f.hosts.Store(&map[string]*fasthttp.HostClient{})
	var err error
	if f.roots, err = load.CertPool(o.CA); err != nil {
		return nil, err
	}
	_, idleConns := ServerLimits()
	f.conns = connPool{resolver: o.Resolver, roots: f.roots, maxConns: idleConns, now: time.Now}
	f.conns.dialing = make(chan struct{}, dialsPerCPU*runtime.GOMAXPROCS(0))
	if o.LogPath != "" {
		if f.log, err = newRingLog(cmp.Or(o.FS, osfile.FS), o.LogPath, cmp.Or(o.LogBytes, 64<<20)); err != nil {
			return nil, err
		}
	}
	if f.server, err = loopback.Serve("forwarder", 1, f.accept); err != nil {
		return nil, errors.Join(err, f.closeLog())
	}
	for range o.Workers {
		f.workers.Go(f.work)
	}
	f.sweeping.Go(func() { f.conns.runSweeps(f.stopSweeps) })
	return f, nil
}

// Addr is the host and port the forwarder listens on.
func (f *Forwarder) Addr() string { return f.server.Addr(0) }

// Lost returns the number of accepted requests that could not be forwarded.
func (f *Forwarder) Lost() uint64 { return f.lost.Load() }

// Close stops accepting, drains the queue and waits for the workers. It may be called twice.
func (f *Forwarder) Close() error {
	f.closing.Do(func() {
		f.err = f.server.Close()
		close(f.queue)
		f.workers.Wait()
		close(f.stopSweeps)
		f.sweeping.Wait()
		f.err = errors.Join(f.err, f.closeLog())
		for _, c := range *f.hosts.Load() {
			c.CloseIdleConnections()
		}
	})
	return f.err
}

func (f *Forwarder) closeLog() error {
	if f.log == nil {
		return nil
	}
	return f.log.close()
}

func (f *Forwarder) accept(ctx *fasthttp.RequestCtx) {
	if path, ok := bytes.CutPrefix(ctx.RequestURI(), []byte("/api/v1/app")); ok {
		if err := f.serveApplications(ctx, path); err != nil {
			ctx.Error(err.Error(), fasthttp.StatusBadRequest)
		}
		return
	}
	e, err := ReadEnvelope(ctx.PostBody())
	if err != nil {
		ctx.Error(err.Error(), fasthttp.StatusBadRequest)
		return
	}
	f.logAndQueue(ctx, e, []*endpoint{nil})
}

// logAndQueue logs the request once, queues a job for each endpoint, and sets the response. A send
// has one endpoint, which is nil.
func (f *Forwarder) logAndQueue(ctx *fasthttp.RequestCtx, e Envelope, endpoints []*endpoint) {
	var position int64
	if f.log != nil {
		var err error
		if position, err = f.log.append(ctx.PostBody(), len(endpoints)); err != nil {
			ctx.Error(err.Error(), fasthttp.StatusInternalServerError)
			return
		}
	}
	queued := true
	for _, to := range endpoints {
		w := f.pool.Get().(*job)
		w.position, w.endpoint = position, to
		w.target = append(w.target[:0], e.Target...)
		w.method = append(w.method[:0], e.Method...)
		w.body = w.body[:0]
		if to != nil {
			w.body = to.appendHead(w.body, len(e.Body))
		}
		w.body = append(w.body, e.Body...)
		if queued = queued && f.enqueue(w); !queued {
			f.finish(w)
		}
	}
	if !queued {
		ctx.Error("queue is full", fasthttp.StatusServiceUnavailable)
		return
	}
	ctx.SetStatusCode(fasthttp.StatusAccepted)
}

// enqueue reports false if the queue stayed full. The fast path creates no timer.
func (f *Forwarder) enqueue(w *job) bool {
	select {
	case f.queue <- w:
		return true
	default:
	}
	timeout := time.NewTimer(queueWait)
	defer timeout.Stop()
	select {
	case f.queue <- w:
		return true
	case <-timeout.C:
		return false
	}
}

func (f *Forwarder) work() {
	request, response := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(request)
	defer fasthttp.ReleaseResponse(response)
	for w := range f.queue {
		if err := f.forward(w, request, response); err != nil {
			f.lost.Add(1)
		}
		f.finish(w)
	}
}

// finish logs the completion of a job and releases it.
func (f *Forwarder) finish(w *job) {
	if f.log != nil {
		f.log.complete(w.position)
	}
	f.pool.Put(w)
}

func (f *Forwarder) forward(w *job, request *fasthttp.Request, response *fasthttp.Response) error {
	if w.endpoint != nil {
		return f.conns.deliver(&w.endpoint.host, w.body, response)
	}
	host, err := hostOf(w.target)
	if err != nil {
		return err
	}
	client, err := f.client(host, bytes.HasPrefix(w.target, []byte("https:")))
	if err != nil {
		return err
	}
	request.Reset()
	request.SetRequestURIBytes(w.target)
	request.Header.SetMethod(fasthttp.MethodPost)
	if len(w.method) > 0 {
		request.Header.SetMethodBytes(w.method)
	}
	request.Header.SetContentType("application/json")
	request.SetBodyRaw(w.body)
	return client.Do(request, response)
}

// hostOf returns the host and port of an http or https URL.
func hostOf(target []byte) ([]byte, error) {
	rest, ok := bytes.CutPrefix(target, []byte("http://"))
	if !ok {
		rest, ok = bytes.CutPrefix(target, []byte("https://"))
	}
	if !ok {
		return nil, fmt.Errorf("not an http or https target: %.80q", target)
	}
	if end := bytes.IndexAny(rest, "/?#"); end >= 0 {
		rest = rest[:end]
	}
	return rest, nil
}

// client returns the client for a host, creating it on first use.
func (f *Forwarder) client(host []byte, isTLS bool) (*fasthttp.HostClient, error) {
	if c := (*f.hosts.Load())[string(host)]; c != nil {
		return c, nil
	}
	f.hostsMu.Lock()
	defer f.hostsMu.Unlock()
	old := *f.hosts.Load()
	if c := old[string(host)]; c != nil {
		return c, nil
	}
	if len(old) == maxHosts {
		return nil, errors.New("too many hosts")
	}
	c := &fasthttp.HostClient{
		Addr:        string(host),
		IsTLS:       isTLS,
		TLSConfig:   &tls.Config{RootCAs: f.roots},
		MaxConns:    f.maxConns,
		ReadTimeout: f.timeout,
		// fasthttp's own dialer caches addresses in a goroutine that never ends.
		Dial: func(addr string) (net.Conn, error) { return net.DialTimeout("tcp", addr, dialWait) },
		// Never resend, like the engine: that would create a duplicate.
		RetryIfErr: func(*fasthttp.Request, int, error) (bool, bool) { return false, false },
	}
	hosts := maps.Clone(old)
	hosts[string(host)] = c
	f.hosts.Store(&hosts)
	return c, nil
}
