package api

import (
	"crypto/sha256"
	"crypto/subtle"

	"github.com/harepost/harepost/engine"
)

// SetAdminToken replaces Options.AdminToken while the server runs; empty closes the
// operator's routes. Call it before [engine.Engine.SetOperatorSecrets], so that the old
// token cannot create a key after the engine has revoked the others.
func (s *Server) SetAdminToken(token string) {
	if token == "" {
		s.admin.Store(nil)
		return
	}
	s.admin.Store(new(sha256.Sum256([]byte(token))))
}

// isAdmin reports whether a token is the admin token.
func (s *Server) isAdmin(token []byte) bool {
	// Compare hashes, so that timing does not even reveal the token's length.
	given, want := sha256.Sum256(token), s.admin.Load()
	return want != nil && subtle.ConstantTimeCompare(given[:], want[:]) == 1
}

// confirmOperatorKey withdraws a new key of the operator's account if the admin token
// changed during the request. Such a key would have escaped the revocation.
func (s *Server) confirmOperatorKey(c *call, id engine.KeyID) error {
	if c.account != engine.OperatorAccount {
		return nil
	}
	_, err := s.authenticate(bearer(&c.http.Request.Header))
	if err != nil {
		_ = s.engine.RevokeKey(s.ctx, c.account, id) // a failure is harmless: the key is never shown
	}
	return err
}
