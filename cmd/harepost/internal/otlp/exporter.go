package otlp

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr/funcr"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/harepost/harepost/internal/tracing"
)

// Options describe the server.
type Options struct {
	Version     string
	Node        string // empty for a standalone server
	ToReceivers bool   // see tracing.Tracer
	Logger      *slog.Logger
}

const (
	// flushTimeout is how long the last spans may delay a shutdown.
	flushTimeout = 2 * time.Second

	// warnInterval is the shortest time between two warnings of one kind.
	warnInterval = time.Minute
)

// An Exporter sends spans in batches. Its methods are safe for concurrent use, and do nothing on nil.
type Exporter struct {
	settings
	tracer   tracing.Tracer
	log      *slog.Logger
	client   otlptrace.Client
	resource *resourcepb.Resource

	queue             chan *tracing.Span // a span that finds it full is dropped
	full              chan struct{}      // signals that the queue has a batch; capacity 1
	exported, dropped atomic.Uint64
	overflowed        atomic.Uint64 // the part of dropped that found the queue full

	isMuted atomic.Pointer[func() bool]

	// These belong to run.
	warnedAt       map[string]time.Time // by message
	overflowLogged uint64

	ctx           context.Context // of exports
	cancel        context.CancelFunc
	closing, done chan struct{}
	closeOnce     sync.Once
}

// Open starts an exporter, or returns nil if the environment asks for none. It does not wait for the collector.
func Open(o Options) (*Exporter, error) {
	s, on := environment{o.Logger}.readSettings()
	if !on {
		if o.ToReceivers {
			o.Logger.Warn("--trace-receivers has no effect, because tracing is off: set OTEL_EXPORTER_OTLP_ENDPOINT")
		}
		return nil, nil
	}
	// The libraries log the variables that they cannot read with their values, which may be keys.
	otel.SetLogger(funcr.New(func(_, problem string) { o.Logger.Warn("a setting of OpenTelemetry is ignored", "problem", problem) },
		funcr.Options{RenderArgsHook: keepVariableName}))
	client := newClient(s)
	if err := client.Start(context.Background()); err != nil {
		return nil, fmt.Errorf("start the exporter of traces: %w", err)
	}
	o.Logger.Info("exporting traces", "collector", cmp.Or(s.collector, "localhost"), "grpc", s.grpc, "sampled_share", s.ratio, "follows_callers", s.followParent)
	return start(o, s, client), nil
}

// keepVariableName returns the name of the variable among the keys and values of a library's log line.
func keepVariableName(pairs []any) []any {
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i] == "environment variable" {
			return pairs[i : i+2]
		}
	}
	return nil
}

func newClient(s settings) otlptrace.Client {
	var forGRPC []otlptracegrpc.Option
	var forHTTP []otlptracehttp.Option
	if s.collector == "" { // for its default address the library would use TLS, which the standard does not
		forGRPC, forHTTP = append(forGRPC, otlptracegrpc.WithInsecure()), append(forHTTP, otlptracehttp.WithInsecure())
	}
	if s.headers != nil {
		forGRPC, forHTTP = append(forGRPC, otlptracegrpc.WithHeaders(s.headers)), append(forHTTP, otlptracehttp.WithHeaders(s.headers))
	}
	if s.grpc {
		return otlptracegrpc.NewClient(forGRPC...)
	}
	return otlptracehttp.NewClient(forHTTP...)
}

func start(o Options, s settings, client otlptrace.Client) *Exporter {
	x := &Exporter{
		settings: s, log: o.Logger, client: client, warnedAt: map[string]time.Time{},
		queue: make(chan *tracing.Span, s.queueSpans), full: make(chan struct{}, 1), closing: make(chan struct{}), done: make(chan struct{}),
	}
	x.tracer = tracing.Tracer{Ratio: s.ratio, FollowParent: s.followParent, ToReceivers: o.ToReceivers, Record: x.record}
	var err error
	if x.resource, err = describeService(o); err != nil {
		x.log.Warn("a part of OTEL_RESOURCE_ATTRIBUTES is ignored", "error", err)
	}
	x.ctx, x.cancel = context.WithCancel(context.Background())
	go x.run()
	return x
}

// Tracer returns the tracer whose spans x exports.
func (x *Exporter) Tracer() *tracing.Tracer {
	if x == nil {
		return nil
	}
	return &x.tracer
}

// MuteWhile discards the spans that end while isMuted reports true.
func (x *Exporter) MuteWhile(isMuted func() bool) {
	if x != nil {
		x.isMuted.Store(&isMuted)
	}
}

func (x *Exporter) record(s *tracing.Span) {
	if isMuted := x.isMuted.Load(); isMuted != nil && (*isMuted)() {
		return
	}
	select {
	case x.queue <- s:
	default:
		x.dropped.Add(1)
		x.overflowed.Add(1)
	}
	if len(x.queue) >= x.batchSpans {
		select {
		case x.full <- struct{}{}:
		default:
		}
	}
}

// run exports each full batch, and the rest at intervals and at the end. It does not wait on the
// queue itself, which would wake it for every span.
func (x *Exporter) run() {
	defer close(x.done)
	for tick := time.Tick(x.delay); ; {
		select {
		case <-x.full:
			for len(x.queue) >= x.batchSpans && x.ctx.Err() == nil {
				x.exportBatch()
			}
		case <-tick:
			x.exportBatch()
		case <-x.closing:
			for len(x.queue) > 0 && x.ctx.Err() == nil {
				x.exportBatch()
			}
			if left := len(x.queue); left > 0 {
				x.log.Warn("the collector has not taken the last spans before the shutdown", "dropped_so_far", x.dropped.Add(uint64(left)))
			}
			return
		}
	}
}

// exportBatch sends the oldest spans, if there are any. The client retries until the timeout.
func (x *Exporter) exportBatch() {
	x.warnOfOverflow()
	spans := make([]*tracepb.Span, min(len(x.queue), x.batchSpans))
	if len(spans) == 0 {
		return
	}
	for i := range spans {
		spans[i] = encodeSpan(<-x.queue)
	}
	ctx, cancel := context.WithTimeout(x.ctx, x.timeout)
	defer cancel()
	err := x.client.UploadTraces(ctx, []*tracepb.ResourceSpans{{
		Resource:   x.resource,
		ScopeSpans: []*tracepb.ScopeSpans{{Scope: &commonpb.InstrumentationScope{Name: "github.com/harepost/harepost"}, Spans: spans}},
	}})
	lost, isPartial := lostSpans(err, len(spans))
	x.exported.Add(uint64(len(spans) - lost))
	dropped := x.dropped.Add(uint64(lost))
	switch {
	case lost > 0 && isPartial:
		x.warn("the collector has rejected some spans, and accepted the others", "error", err, "dropped_so_far", dropped)
	case lost > 0:
		x.warn("spans are dropped, and deliveries continue: check the collector, its port and OTEL_EXPORTER_OTLP_PROTOCOL", "error", err, "dropped_so_far", dropped)
	case isPartial:
		x.warn("the collector has accepted all spans, with a warning", "warning", err)
	}
}

// partialSuccess matches the libraries' error for a batch that the collector has accepted in part, or
// with a warning. The error's type is internal, so only its text has the number.
var partialSuccess = regexp.MustCompile(`(?s)^OTLP partial success: .* \((-?\d+) spans rejected\)$`)

// lostSpans returns how many spans of a batch an export with this result has lost.
func lostSpans(err error, batch int) (lost int, isPartial bool) {
	if err == nil {
		return 0, false
	}
	found := partialSuccess.FindStringSubmatch(err.Error())
	if found == nil {
		return batch, false
	}
	rejected, _ := strconv.Atoi(found[1]) // out of range, it is the nearest number
	return min(max(rejected, 0), batch), true
}

// warnOfOverflow reports the spans that found the queue full, if their number has grown.
func (x *Exporter) warnOfOverflow() {
	if n := x.overflowed.Load(); n > x.overflowLogged &&
		x.warn("the queue of spans is full, and deliveries continue: check the collector, or trace fewer requests", "dropped_so_far", x.dropped.Load()) {
		x.overflowLogged = n
	}
}

// warn logs a message, unless it has done so within warnInterval.
func (x *Exporter) warn(message string, pairs ...any) (logged bool) {
	if time.Since(x.warnedAt[message]) < warnInterval {
		return false
	}
	x.warnedAt[message] = time.Now()
	x.log.Warn(message, pairs...)
	return true
}

// WriteMetrics writes the counts of spans in Prometheus text format.
func (x *Exporter) WriteMetrics(w io.Writer) {
	if x != nil {
		fmt.Fprintf(w, "harepost_trace_spans_total{result=\"exported\"} %d\nharepost_trace_spans_total{result=\"dropped\"} %d\n", x.exported.Load(), x.dropped.Load())
	}
}

// Close exports the queued spans, for flushTimeout at most. It may be called twice.
func (x *Exporter) Close() {
	if x == nil {
		return
	}
	x.closeOnce.Do(func() {
		giveUp := time.AfterFunc(flushTimeout, x.cancel)
		close(x.closing)
		<-x.done
		_ = x.client.Stop(x.ctx) // it only closes connections
		giveUp.Stop()
		x.cancel()
	})
}
