package server

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"sync"

	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/transport/cafile"
)

// A reloader reads the files of certificates and secrets again while the server runs.
// Its fields belong to its goroutine.
type reloader struct {
	*Server

	// The current values.
	adminToken, eventSecret, joinToken string
	roots                              *x509.CertPool
}

// reloadOn reloads for each request, until stop is called.
func (srv *Server) reloadOn(requests <-chan os.Signal) (stop func()) {
	r := &reloader{Server: srv, adminToken: srv.cfg.AdminToken, eventSecret: srv.cfg.events.Secret, joinToken: srv.cfg.joinToken, roots: srv.cfg.rootCAs}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-requests:
				r.reload(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// reload reads every file. An unusable file is logged and does not affect the others.
func (r *reloader) reload(ctx context.Context) {
	steps := []struct {
		file string
		load func() error
	}{
		// The certificates log their own errors.
		{r.cfg.TLSCert, func() error { r.cfg.certificate.reload(); return nil }},
		{r.cfg.ClusterCert, func() error { r.cluster.certs.Reload(); return nil }},
		{r.cfg.EgressCA, r.loadEgressCA},
		{r.cfg.AdminTokenFile, r.loadAdminToken},
		{r.cfg.EventsSecretFile, r.loadEventSecret},
		{r.cfg.JoinTokenFile, r.loadJoinToken},
		{r.cfg.EncryptionKeyFile, r.checkMasterKey},
	}
	for _, step := range steps {
		if step.file == "" {
			continue
		}
		if info, err := os.Stat(step.file); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
			continue // a second read could block for ever
		}
		if err := step.load(); err != nil {
			r.log.Error("a file was not reloaded, its old content stays in use", "error", err)
		}
	}
	if err := r.engine.Accounts().SetOperatorSecrets(ctx, r.adminToken, r.eventSecret); err != nil {
		r.log.Error("the operator's account may still have its old keys and secret: reload again", "error", err)
	}
	cfg := r.cfg
	cfg.AdminToken, cfg.events.Secret, cfg.joinToken = r.adminToken, r.eventSecret, r.joinToken
	r.shareSettings(cfg)
	r.log.Info("reload finished")
}

func (r *reloader) loadEgressCA() error {
	pool, warning, err := cafile.Read("--egress-ca", r.cfg.EgressCA)
	if warning != "" {
		r.log.Warn(warning)
	}
	if err == nil && !pool.Equal(r.roots) { // new roots cost every receiver a full handshake
		r.roots = pool
		r.transport.SetRootCAs(pool)
	}
	return err
}

func (r *reloader) loadAdminToken() error {
	token, err := flagvalue.ReadAdminToken("", r.cfg.AdminTokenFile)
	if err = cmp.Or(err, r.cfg.checkSecret("--admin-token-file", token)); err == nil {
		r.adminToken = token
		r.api.SetAdminToken(token)
	}
	return err
}

func (r *reloader) loadEventSecret() error {
	secret, err := r.cfg.eventSecret()
	if err == nil {
		r.eventSecret = secret
	}
	return err
}

func (r *reloader) loadJoinToken() error {
	token, err := r.cfg.clusterFlags.joinToken()
	if err = cmp.Or(err, r.cfg.checkSecret("--join-token-file", token)); err == nil {
		r.joinToken = token
		r.cluster.members.SetToken(token)
	}
	return err
}

// checkMasterKey returns an error if the file has a new master key, which takes effect only at a
// restart. An operator who mistook the reload for a rotation might delete the old key too early.
func (r *reloader) checkMasterKey() error {
	keys, err := seal.OpenKeyring(r.cfg.EncryptionKeyFile)
	if err != nil {
		return fmt.Errorf("--encryption-key-file: %w", err)
	}
	if active := r.cfg.keyring.Active(); keys.Active() != active {
		return fmt.Errorf("--encryption-key-file: the new master key %q needs a restart: keep %q in the file until then", keys.Active(), active)
	}
	return nil
}
