package target

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"net/http"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
)

func TestSitesHavePublicChainsAndCountTheirConnections(t *testing.T) {
	harnesstest.Long(t) // it makes an RSA-4096 key
	check := func(site Site, keepAlive string, fresh, resumed uint64) {
		t.Helper()
		r, c := newTestReceiver(t, Options{TLSTargets: 1, Sites: []Site{site}})
		c.client.Transport.(*http.Transport).TLSClientConfig.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		resp, _, err := c.send(t.Context(), r.Targets()[0], 1)
		if err != nil {
			t.Fatal(err)
		}
		chain := resp.TLS.VerifiedChains[0]
		if len(chain) != 3 || chain[1].PublicKey.(*ecdsa.PublicKey).Params().BitSize != 384 || chain[2].PublicKey.(*rsa.PublicKey).N.BitLen() != 4096 {
			t.Errorf("a chain of %d certificates lacks the P-384 issuer or the RSA-4096 root", len(chain))
		}
		if got := resp.Header.Get("Keep-Alive"); got != keepAlive {
			t.Errorf("Keep-Alive is %q, want %q", got, keepAlive)
		}
		c.client.CloseIdleConnections()
		c.status(r.Targets()[0], 2)
		if got := r.Counts(); got.New != fresh || got.Resumed != resumed {
			t.Errorf("%d new and %d resumed connections, want %d and %d", got.New, got.Resumed, fresh, resumed)
		}
	}
	check(Site{Chain: ChainP384, Idle: time.Minute, Announces: true}, "timeout=60", 1, 1)
	check(Site{Chain: ChainP384, Forgets: true}, "", 2, 0)
}
