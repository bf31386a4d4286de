package transport

import (
	"crypto/tls"
	"slices"
	"sync"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// A changingSite is a receiver whose TLS settings a test replaces. It notes whether each hello is the usual one.
type changingSite struct {
	t   *testing.T
	tr  *Transport
	req *Request

	mu     sync.Mutex
	config *tls.Config
	hellos []string
	group  tls.CurveID
}

func newChangingSite(t *testing.T) *changingSite {
	ca := newAuthority(t)
	s := &changingSite{t: t, tr: open(t, trust(ca))}
	certificates := []tls.Certificate{ca.issue(nil, "127.0.0.1")}
	config := &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		hello := "usual"
		if !slices.Contains(h.SupportedCurves, tls.X25519) {
			hello = "post-quantum"
		}
		s.hellos, s.config.Certificates = append(s.hellos, hello), certificates
		return s.config, nil
	}}
	s.req = overTLS(to(receiver(t, ca.secure(config, func(c *tls.Conn) {
		s.mu.Lock()
		s.group = c.ConnectionState().CurveID
		s.mu.Unlock()
		responding(always(reply(200, "", "Connection: close")))(c)
	})), "POST", "/", "{}"))
	return s
}

// want makes one attempt, which must arrive with a group after those hellos.
func (s *changingSite) want(config *tls.Config, group tls.CurveID, hellos ...string) {
	s.t.Helper()
	s.mu.Lock()
	s.config, s.hellos = config.Clone(), nil
	s.mu.Unlock()
	res := do(s.tr, s.req)
	s.mu.Lock()
	defer s.mu.Unlock()
	must.Equal(s.t, "the outcome, the group and the hellos", []any{res.Error(), s.group, s.hellos}, []any{"", group, hellos})
}

func TestHostThatChoseMLKEMGetsNoP384ShareUntilItChanges(t *testing.T) {
	groups := func(ids ...tls.CurveID) *tls.Config { return &tls.Config{CurvePreferences: ids} }
	for name, tc := range map[string]struct {
		later  *tls.Config
		group  tls.CurveID
		hellos []string
	}{
		"OpenSSL 3.0":         {groups(tls.X25519, tls.CurveP256, tls.CurveP384), tls.CurveP384, []string{"post-quantum"}},
		"only X25519":         {groups(tls.X25519), tls.X25519, []string{"post-quantum", "usual"}},
		"TLS 1.2, only P-256": {&tls.Config{MaxVersion: tls.VersionTLS12, CurvePreferences: []tls.CurveID{tls.CurveP256}}, tls.CurveP256, []string{"post-quantum", "usual"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, current := newChangingSite(t), new(tls.Config)
			s.want(current, tls.X25519MLKEM768, "usual")
			s.want(current, tls.X25519MLKEM768, "post-quantum")
			s.want(tc.later, tc.group, tc.hellos...)
			s.want(tc.later, tc.group, "usual")
			s.want(current, tls.X25519MLKEM768, "usual")
		})
	}
}
