package kubernetes

import (
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// A recorder is an HTTP server that keeps the path, traceparent and body of each request.
type recorder struct {
	url  string
	mu   sync.Mutex
	text strings.Builder
}

func newRecorder(t *testing.T) *recorder {
	r := &recorder{}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body) // a short body fails the test's assertion
		r.mu.Lock()
		defer r.mu.Unlock()
		fmt.Fprintf(&r.text, "%s %s %s\n", req.URL.Path, req.Header.Get("traceparent"), body)
	}))
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *recorder) requests() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.String()
}

func TestServerWritesRestorableBackupToItsClaim(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	plain := render(t, noDelay)["StatefulSet"]
	pods := n.apply(plain)
	createShop(t, pods[0])
	n.stop(pods)

	// A server without a backup makes its first one immediately.
	set := render(t, noDelay, "--values", chart+"/ci/backup-values.yaml", "--set=tracing.endpoint="+newRecorder(t).url)["StatefulSet"]
	n.checkVariablesAreRead(set)
	pods = n.apply(set)
	cmdtest.Eventually(t, ".checked", func() string {
		return fmt.Sprint(filepath.Glob(filepath.Join(n.claimDir("backups"), "store-*", "*")))
	})
	n.stop(pods)

	must.NoError(t, os.RemoveAll(n.claimDir("data-harepost-0")))
	n.run("restore", n.claimDir("backups"), n.mountedPath("harepost-0", set.Spec.Template.Spec, "/data/harepost"))
	checkShopExists(t, n.apply(plain))
}

func TestServerExportsSpansToEndpointWithVariable(t *testing.T) {
	t.Parallel()
	collector, receiver := newRecorder(t), newRecorder(t)
	n := newNamespace(t)
	p := n.apply(render(t, "--values", chart+"/ci/backup-values.yaml",
		"--set=tracing.endpoint=http://$(NODE),env.NODE="+strings.TrimPrefix(collector.url, "http://"),
		"--set=tracing.serviceName=shop-webhooks,env.OTEL_BSP_SCHEDULE_DELAY=10",
		"--set=env.HAREPOST_TRUSTED_ACCOUNTS=true,env.HAREPOST_EGRESS_ALLOW=127.0.0.1/32")["StatefulSet"])[0]

	// This id is outside the sampler's ratio, so the span shows that the sampler follows the parent.
	const trace = "4bf92f3577b34da6ffffffffffffffff"
	results := p.call(t, "POST", "/v1/send/batch", createShop(t, p),
		fmt.Sprintf(`[{"target":%q,"body":{},"traceparent":"00-%s-00f067aa0ba902b7-01"}]`, receiver.url+"/hook", trace))
	find(t, results, `("queued")`)
	id, err := hex.DecodeString(trace)
	must.NoError(t, err)
	for _, want := range []string{"/v1/traces", "shop-webhooks", string(id), "accept send", "wait for response"} {
		cmdtest.Eventually(t, want, collector.requests)
	}
	cmdtest.Eventually(t, "/hook 00-"+trace, receiver.requests)
}
