// Package receivers manages the features that some receivers need beyond a plain request: stored
// credentials, an account's custom signature format, previews of scripts and filters, and ordered
// delivery to an endpoint. It also reports certificates that expire soon.
//
// The settings of a single endpoint are fields of the endpoint, which package catalog stores. Package
// dispatch applies all these features to attempts. The package starts no goroutines.
//
// Its tests are in package api and in cmd/harepost/internal/svixtest.
package receivers

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/transform"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/operations/jobs"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/internal/views/history"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/sigformat"
)

// Options configure a Service. All fields are required.
type Options struct {
	Core     *core.Core
	Catalog  *catalog.Service
	History  *history.Service
	Messages *messages.Service
	Jobs     *jobs.Service
	Scripts  *transform.Transformer
}

// A Service is safe for concurrent use.
type Service struct{ opts Options }

// New returns a Service.
func New(o Options) *Service { return &Service{o} }

// Credential returns a stored credential, or ErrNotFound.
func (s *Service) Credential(a account.ID, name string) (credential.Stored, error) {
	return catalog.ObjectsOf(s.opts.Catalog, record.Credentials).Get(a, name)
}

// Credentials returns a page of an account's credentials, by name.
func (s *Service) Credentials(a account.ID, c fanout.Cursor[string]) (fanout.Page[credential.Stored], error) {
	return catalog.ObjectsOf(s.opts.Catalog, record.Credentials).List(a, c, nil)
}

// PutCredential creates or replaces a credential. The next attempts of pending sends use it. It works
// while the disk is full if it replaces one, because a backlog may need it to drain.
func (s *Service) PutCredential(ctx context.Context, a account.ID, name string, c credential.Credential) (_ credential.Stored, created bool, err error) {
	return catalog.ObjectsOf(s.opts.Catalog, record.Credentials).Edit(ctx, a, name, true, func(stored *credential.Stored, now time.Time, e catalog.Edit) error {
		if stored.Name == "" {
			stored.Name, stored.CreatedAt = name, now
		} else {
			e.AllowOnFullDisk()
		}
		c.OAuth.Inherit(stored.OAuth)
		stored.Credential, stored.UpdatedAt = c, now
		return nil
	})
}

// DeleteCredential deletes a credential. The attempts of pending sends that name it fail.
func (s *Service) DeleteCredential(ctx context.Context, a account.ID, name string) error {
	return catalog.ObjectsOf(s.opts.Catalog, record.Credentials).Delete(ctx, a, name)
}

// SignatureFormat returns an account's own format, or nil. The caller must not modify it.
func (s *Service) SignatureFormat(a account.ID) (*record.SignatureFormat, error) {
	return catalog.Shared(s.opts.Catalog, a, record.SignatureFormats, "")
}

// A SecretChange replaces a secret of the account's own format.
type SecretChange struct {
	Text  string        // empty removes all secrets
	Grace time.Duration // for which the earlier ones still sign
}

func (c *SecretChange) apply(secrets *[]account.Secret, now time.Time) (err error) {
	if c != nil && c.Text == "" {
		*secrets = nil
	} else if c != nil {
		*secrets, err = catalog.Rotated(*secrets, c.Text, now, c.Grace)
	}
	return err
}

// SetSignatureFormat sets an account's format, which must be valid. A nil secret keeps the stored one.
func (s *Service) SetSignatureFormat(ctx context.Context, a account.ID, f sigformat.Format, secret *SecretChange) (*record.SignatureFormat, error) {
	stored, _, err := catalog.ObjectsOf(s.opts.Catalog, record.SignatureFormats).Update(ctx, a, "", true, func(stored *record.SignatureFormat, now time.Time) error {
		stored.Format, stored.UpdatedAt = f, now
		return secret.apply(&stored.Secrets, now)
	})
	return &stored, err
}

// DeleteSignatureFormat deletes an account's format with its secret. Endpoints keep theirs.
func (s *Service) DeleteSignatureFormat(ctx context.Context, a account.ID) error {
	return catalog.ObjectsOf(s.opts.Catalog, record.SignatureFormats).Delete(ctx, a, "")
}

// SetFormatSecret sets the secret with which an endpoint's requests are signed in the account's format.
func (s *Service) SetFormatSecret(ctx context.Context, a account.ID, app fanout.ID, ref string, secret SecretChange) error {
	_, _, err := s.opts.Catalog.UpdateEndpoint(ctx, a, app, ref, false, func(ep *fanout.Endpoint) error {
		return secret.apply(&ep.FormatSecrets, s.opts.Core.Timestamp())
	})
	return err
}
