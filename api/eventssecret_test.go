package api

import (
	"encoding/base64"
	"testing"

	"github.com/harepost/harepost/engine"
)

// The test server checks every response against the OpenAPI document.
func TestOpenAPIAllowsShortestAndLongestEventsSecret(t *testing.T) {
	t.Parallel()
	for _, size := range []int{24, 64} {
		secret := "whsec_" + base64.StdEncoding.EncodeToString(make([]byte, size))
		s := startServer(t, Options{}, func(o *engine.Options) {
			o.Events.Target, o.Events.Secret = new(engine.Target), secret
		})
		if got := s.do("GET", "/v1/signing-secret", adminToken, "").want(200)["signing_secret"]; got != secret {
			t.Errorf("signing_secret = %v, want %s", got, secret)
		}
	}
}
