package engine

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/test/expected"
	"github.com/harepost/harepost/test/must"
)

// The engine has a failing endpoint, a queue with a backlog and an expiring certificate, without
// which some metrics are absent.
func TestEngineMetricsAreAsExpected(t *testing.T) {
	t.Parallel()
	withAllLabels := func(o *Options) { o.ConsoleURL, o.NamesInMetrics = "https://hooks.example/console", true }
	var page strings.Builder
	withPlanner(t, "2027-01-01 09:00Z", withAllLabels, func(t *testing.T, p *planner) {
		p.egress.failing.Store(true)
		p.addCustomer("broken", 1, 0)
		p.sendMessage("broken", "order.paid", "1")
		enqueue(t, p.e, p.a, p.send().Target, 1, func(s *Send) { s.NotBefore = p.e.Now().Add(time.Hour) })
		_, _, err := p.e.Receivers().PutCredential(t.Context(), p.a, "bank", credential.Credential{TLS: &credential.TLS{ExpiresAt: p.e.Now().Add(time.Hour)}})
		must.NoError(t, err)
		synctest.Sleep(countTime)
		p.e.WriteMetrics(&page)
	})
	items := expected.Items{}
	items.AddMetrics(page.String())
	expected.File(t, "metrics.txt", items.String())
}
