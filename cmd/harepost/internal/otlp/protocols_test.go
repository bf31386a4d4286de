package otlp

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	collectorpb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/harepost/harepost/internal/tracing"
	"github.com/harepost/harepost/test/must"
)

// An export is the outcome of sending five spans through the libraries.
type export struct {
	request           *http.Request
	exported, dropped uint64
	log               string
}

// exportTo sends five spans with an attribute to a server that responds with partial, over HTTP or gRPC.
// The variables have HOST in place of its address.
func exportTo(t *testing.T, variables, attribute string, partial *collectorpb.ExportTracePartialSuccess) export {
	body, err := proto.Marshal(&collectorpb.ExportTraceServiceResponse{PartialSuccess: partial})
	must.NoError(t, err)
	requests := make(chan *http.Request, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		requests <- r
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		if r.Header.Get("Content-Type") == "application/grpc" {
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
			w.Write(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))))
		}
		w.Write(body)
	}))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	defer server.Close()

	// A full batch is sent at once. Close would give it only flushTimeout, which a busy machine can exceed.
	variables += " BSP_MAX_EXPORT_BATCH_SIZE=5 BSP_SCHEDULE_DELAY=3600000"
	setVariables(t, strings.ReplaceAll(variables, "HOST", server.Listener.Addr().String()))
	var log bytes.Buffer
	x, err := Open(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	must.NoError(t, err)
	for range 5 {
		x.record(&tracing.Span{Context: tracing.NewTrace(), Attributes: []tracing.Attribute{{Key: "a", Value: attribute}}})
	}
	for tick, timeout := time.Tick(time.Millisecond), time.After(time.Minute); x.exported.Load()+x.dropped.Load() < 5; {
		select {
		case <-tick:
		case <-timeout:
			t.Fatal("timed out waiting for the export")
		}
	}
	x.Close()
	if len(requests) == 0 {
		t.Fatalf("the collector has no request: %s", &log)
	}
	return export{<-requests, x.exported.Load(), x.dropped.Load(), log.String()}
}

var protocols = []string{"EXPORTER_OTLP_PROTOCOL=http/protobuf ", "EXPORTER_OTLP_PROTOCOL=grpc "}

func TestOnlyRejectedSpansCountAsDropped(t *testing.T) {
	for _, protocol := range protocols {
		for _, c := range []struct {
			rejected     int64
			message, log string
			dropped      uint64
		}{
			{0, "", "", 0},
			{1, "", "rejected some spans", 1},
			{1, "too old\n(4 spans rejected)", "too old", 1},
			{0, "use gzip", "accepted all spans, with a warning", 0},
			{5, "no", "rejected some spans", 5},
			{1 << 40, "more than were sent", "rejected some spans", 5},
			{-1, "fewer than none", "accepted all spans", 0},
		} {
			e := exportTo(t, protocol+"EXPORTER_OTLP_ENDPOINT=http://HOST", "", &collectorpb.ExportTracePartialSuccess{RejectedSpans: c.rejected, ErrorMessage: c.message})
			must.Equal(t, fmt.Sprint(protocol, c, ": exported and dropped"), []uint64{e.exported, e.dropped}, []uint64{5 - c.dropped, c.dropped})
			if !strings.Contains(e.log, c.log) || strings.Contains(e.log, "WARN") != (c.log != "") {
				t.Errorf("%s%v: the log is %s", protocol, c, e.log)
			}
		}
	}
}

func TestTextThatIsNotUTF8CostsNoSpan(t *testing.T) {
	e := exportTo(t, "EXPORTER_OTLP_ENDPOINT=http://HOST RESOURCE_ATTRIBUTES=site=K%F6ln", "\xff", nil)
	must.Equal(t, "exported spans", e.exported, 5)
}

func TestCredentialsInTheURLAreSentAndNotLogged(t *testing.T) {
	for _, protocol := range protocols {
		for _, variable := range []string{"EXPORTER_OTLP_ENDPOINT", "EXPORTER_OTLP_TRACES_ENDPOINT"} {
			e := exportTo(t, protocol+variable+"=http://tenant7:hunter2%2F%40@HOST EXPORTER_OTLP_HEADERS=X-Scope=a%20b,broken", "", nil)
			user, password, _ := e.request.BasicAuth()
			must.Equal(t, protocol+variable, []string{user, password, e.request.Header.Get("X-Scope")}, []string{"tenant7", "hunter2/@", "a b"})
			if strings.Contains(e.log, "hunter2") || strings.Contains(e.log, "tenant7") || !strings.Contains(e.log, "http://***@127.0.0.1") || !strings.Contains(e.log, "OTEL_EXPORTER_OTLP_HEADERS") {
				t.Errorf("the log is %s", e.log)
			}
		}
	}
}

func TestPathInTheURLIsUsed(t *testing.T) {
	for variable, want := range map[string]string{"EXPORTER_OTLP_ENDPOINT": "/a%2Fb/v1/traces", "EXPORTER_OTLP_TRACES_ENDPOINT": "/a%2Fb"} {
		must.Equal(t, variable, exportTo(t, variable+"=http://HOST/a%2Fb", "", nil).request.RequestURI, want)
	}
}
