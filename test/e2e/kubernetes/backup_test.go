package kubernetes

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestServerStartsWithBackupsAndTraces(t *testing.T) {
	t.Parallel()
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(collector.Close)
	set := render(t, noDelay, "--values", chart+"/ci/backup-values.yaml", "--set=tracing.endpoint="+collector.URL)["StatefulSet"]
	n := newNamespace(t)
	n.checkVariablesAreRead(set)
	pods := n.apply(set)
	createShop(t, pods[0])
	n.stop(pods)
}
