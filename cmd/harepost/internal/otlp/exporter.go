package otlp

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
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

	// warnInterval is the shortest time between two warnings of failed exports.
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
	warnedAt          time.Time // belongs to run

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
		funcr.Options{RenderArgsHook: func([]any) []any { return nil }}))
	client := newClient(s)
	if err := client.Start(context.Background()); err != nil {
		return nil, fmt.Errorf("start the exporter of traces: %w", err)
	}
	o.Logger.Info("exporting traces", "collector", cmp.Or(s.collector, "localhost"), "grpc", s.grpc, "sampled_share", s.ratio, "follows_callers", s.followParent)
	return start(o, s, client), nil
}

func newClient(s settings) otlptrace.Client {
	// For its default address the library would use TLS, which the standard does not.
	switch {
	case s.grpc && s.collector == "":
		return otlptracegrpc.NewClient(otlptracegrpc.WithInsecure())
	case s.grpc:
		return otlptracegrpc.NewClient()
	case s.collector == "":
		return otlptracehttp.NewClient(otlptracehttp.WithInsecure())
	}
	return otlptracehttp.NewClient()
}

func start(o Options, s settings, client otlptrace.Client) *Exporter {
	x := &Exporter{
		settings: s, log: o.Logger, client: client,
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

func (x *Exporter) record(s *tracing.Span) {
	select {
	case x.queue <- s:
	default:
		x.dropped.Add(1)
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
			return
		}
	}
}

// exportBatch sends the oldest spans, if there are any. The client retries until the timeout.
func (x *Exporter) exportBatch() {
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
	if err == nil {
		x.exported.Add(uint64(len(spans)))
		return
	}
	if dropped := x.dropped.Add(uint64(len(spans))); time.Since(x.warnedAt) >= warnInterval {
		x.warnedAt = time.Now()
		x.log.Warn("spans are dropped, and deliveries continue: check the collector, its port and OTEL_EXPORTER_OTLP_PROTOCOL", "error", err, "dropped_so_far", dropped)
	}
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
