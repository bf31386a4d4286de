package otlp

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/harepost/harepost/internal/tracing"
	"github.com/harepost/harepost/test/must"
)

// setVariables replaces the OTEL_ variables with a list of NAME=VALUE, whose names lack that prefix.
func setVariables(t *testing.T, variables string) {
	for _, own := range os.Environ() {
		if name, _, _ := strings.Cut(own, "="); strings.HasPrefix(name, "OTEL_") {
			t.Setenv(name, "")
		}
	}
	for pair := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv("OTEL_"+name, value)
	}
}

func TestSettingsFollowTheStandardVariables(t *testing.T) {
	const on = "EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318 "
	for variables, c := range map[string]struct{ want, warning string }{
		"":                            {"off", ""},
		"SERVICE_NAME=shop":           {"off", ""},
		on:                            {"grpc=false ratio=1 parent=true queue=16384", ""},
		"TRACES_EXPORTER=OTLP":        {"grpc=false ratio=1 parent=true queue=16384", ""},
		on + "SDK_DISABLED=TRUE":      {"off", ""},
		on + "TRACES_EXPORTER=none":   {"off", ""},
		on + "TRACES_EXPORTER=zipkin": {"off", "zipkin"},
		"EXPORTER_OTLP_TRACES_ENDPOINT=user:hunter2@collector:4318":                             {"off", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"},
		on + "EXPORTER_OTLP_PROTOCOL=http/protobuf EXPORTER_OTLP_TRACES_PROTOCOL=grpc":          {"grpc=true ratio=1 parent=true queue=16384", ""},
		on + "EXPORTER_OTLP_PROTOCOL=http/json":                                                 {"grpc=false ratio=1 parent=true queue=16384", "http/protobuf, grpc"},
		on + "TRACES_SAMPLER=parentbased_traceidratio TRACES_SAMPLER_ARG=0.01":                  {"grpc=false ratio=0.01 parent=true queue=16384", ""},
		on + "TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=NaN BSP_MAX_QUEUE_SIZE=100":        {"grpc=false ratio=1 parent=false queue=100", "from 0 to 1"},
		on + "EXPORTER_OTLP_COMPRESSION=zstd":                                                   {"grpc=false ratio=1 parent=true queue=16384", "none, gzip"},
		on + "BSP_SCHEDULE_DELAY=5s":                                                            {"grpc=false ratio=1 parent=true queue=16384", "milliseconds"},
		"EXPORTER_OLTP_ENDPOINT=http://user:hunter2@collector":                                  {"off", "OTEL_EXPORTER_OLTP_ENDPOINT"},
		"EXPORTER_OTLP_METRICS_ENDPOINT=http://collector":                                       {"off", ""},
		"EXPORTER_OTLP_ENDPOINT=http://c:4318?key=hunter2":                                      {"off", "has a query"},
		"EXPORTER_OTLP_ENDPOINT=http://c:431818":                                                {"off", "above 65535"},
		"EXPORTER_OTLP_ENDPOINT=http://c:4318#hunter2":                                          {"off", "has a fragment"},
		"EXPORTER_OTLP_ENDPOINT=http://user:1/hunter2@c":                                        {"off", "%2F"},
		"EXPORTER_OTLP_ENDPOINT=http://c/otlp EXPORTER_OTLP_PROTOCOL=grpc":                      {"off", "has a path"},
		"EXPORTER_OTLP_ENDPOINT=http://c/v1/traces EXPORTER_OTLP_PROTOCOL=grpc":                 {"grpc=true ratio=1 parent=true queue=16384", ""},
		"EXPORTER_OTLP_ENDPOINT=http://u:hunter2@c EXPORTER_OTLP_HEADERS=Authorization=hunter2": {"grpc=false ratio=1 parent=true queue=16384", "are not sent"},
		on + `EXPORTER_OTLP_HEADERS=key="hunter2"`:                                              {"grpc=false ratio=1 parent=true queue=16384", "has quotes"},
		on + "TRACES_SAMPLER_ARG=0.01":                                                          {"grpc=false ratio=1 parent=true queue=16384", "parentbased_traceidratio"},
		on + "TRACES_SAMPLER=always_off BSP_MAX_QUEUE_SIZE=0":                                   {"grpc=false ratio=0 parent=false queue=16384", "from 1 to 1048576"},
	} {
		t.Run(variables, func(t *testing.T) {
			setVariables(t, variables)
			var log strings.Builder
			got := "off"
			if s, on := (environment{slog.New(slog.NewTextHandler(&log, nil))}).readSettings(); on {
				got = fmt.Sprintf("grpc=%v ratio=%v parent=%v queue=%d", s.grpc, s.ratio, s.followParent, s.queueSpans)
			}
			must.Equal(t, "the settings", got, c.want)
			if text := log.String(); !strings.Contains(text, c.warning) || c.warning == "" && text != "" || strings.Contains(text, "hunter2") {
				t.Errorf("the log is %q, want %q", text, c.warning)
			}
		})
	}
}

// A collector counts the spans that it gets, or never responds.
type collector struct {
	hangs atomic.Bool
	spans atomic.Int64
}

func (*collector) Start(context.Context) error { return nil }
func (*collector) Stop(context.Context) error  { return nil }

func (c *collector) UploadTraces(ctx context.Context, batch []*tracepb.ResourceSpans) error {
	if c.hangs.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	c.spans.Add(int64(len(batch[0].ScopeSpans[0].Spans)))
	return nil
}

// Tracing refuses and delays no send, whatever the collector does.
func TestExporterDropsBeyondItsQueueAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c collector
		var log strings.Builder
		x := start(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, settings{queueSpans: 100, batchSpans: 10, delay: 5 * time.Second, timeout: 10 * time.Second}, &c)
		record := func(n int) {
			for range n {
				x.Tracer().Record(&tracing.Span{Context: tracing.NewTrace()})
				synctest.Wait()
			}
		}
		pass := func(d time.Duration) { <-time.After(d); synctest.Wait() }
		record(25)
		must.Equal(t, "spans in full batches", c.spans.Load(), 20)
		pass(5 * time.Second)
		must.Equal(t, "spans after the delay", c.spans.Load(), 25)

		c.hangs.Store(true)
		began := time.Now()
		record(1000)
		must.Equal(t, "the wait of the callers, and the dropped spans", []any{time.Since(began), x.dropped.Load()}, []any{time.Duration(0), uint64(890)})
		pass(25 * time.Second)
		c.hangs.Store(false)
		pass(time.Minute)
		must.Equal(t, "exported and dropped", []uint64{x.exported.Load(), x.dropped.Load()}, []uint64{25 + 80, 890 + 30})
		must.Equal(t, "warnings", strings.Count(log.String(), "spans are dropped"), 1)
		must.Equal(t, "warnings of the queue", strings.Count(log.String(), "queue of spans is full"), 1)

		record(3)
		x.Close()
		x.Close()
		must.Equal(t, "spans after Close", c.spans.Load(), 108)
	})
}

func TestMutedExporterSendsNoSpan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c collector
		x := start(Options{Logger: slog.New(slog.DiscardHandler)}, settings{queueSpans: 10, batchSpans: 10, delay: time.Hour, timeout: time.Minute}, &c)
		isMuted := true
		x.MuteWhile(func() bool { return isMuted })
		x.Tracer().Record(&tracing.Span{Context: tracing.NewTrace()})
		isMuted = false
		x.Tracer().Record(&tracing.Span{Context: tracing.NewTrace()})
		x.Close()
		must.Equal(t, "exported and dropped", []uint64{x.exported.Load(), x.dropped.Load()}, []uint64{1, 0})
	})
}

func TestCloseDoesNotWaitForACollectorThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c collector
		c.hangs.Store(true)
		x := start(Options{Logger: slog.New(slog.DiscardHandler)}, settings{queueSpans: 100, batchSpans: 10, delay: time.Hour, timeout: time.Hour}, &c)
		for range 100 {
			x.record(new(tracing.Span))
		}
		began := time.Now()
		x.Close()
		must.Equal(t, "the wait", time.Since(began), flushTimeout)
		must.Equal(t, "dropped spans", x.dropped.Load(), 100)
	})
}
