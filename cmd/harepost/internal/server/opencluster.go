package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/raftstore"
)

// openCluster opens the cluster port and its services. It blocks until the node belongs to a
// cluster or ctx is canceled.
func openCluster(ctx context.Context, srv *Server) (_ *clusterNode, err error) {
	cfg := &srv.cfg
	used, err := isUsed(cfg)
	if err != nil {
		return nil, err
	}
	identity, err := raftstore.OpenIdentity(osfile.FS, cfg.DataDir, cfg.NodeID)
	if err == nil && used && identity.ClusterID() == "" && !identity.Converting() {
		srv.log.Info("converting a standalone server's data into the first node of a new cluster", "dir", cfg.DataDir)
		err = identity.BeginConversion()
	}
	if err != nil {
		return nil, explainNode(cfg.DataDir, err)
	}
	c := &clusterNode{identity: identity, stopped: make(chan error, 1)}
	if c.layer, c.certs, err = listenCluster(srv, c.nodeOf); err != nil {
		return nil, err
	}
	if err := c.open(ctx, srv); err != nil {
		return nil, errors.Join(err, c.close(srv.log))
	}
	return c, nil
}

// isUsed reports whether a server has run on the directory. A standalone server's directory is an
// error unless --bootstrap-expect 1 requests its conversion.
func isUsed(cfg *Config) (bool, error) {
	if used, _ := filepath.Glob(filepath.Join(cfg.DataDir, datadir.WAL, "*.wal")); len(used) == 0 {
		return false, nil
	}
	in, err := raftstore.InCluster(osfile.FS, cfg.DataDir)
	if err == nil && !in && cfg.BootstrapExpect != 1 {
		return false, exit.Usagef("--data-dir: %s belongs to a standalone server. To make it the first node of a new cluster, use --bootstrap-expect 1; to join a cluster, use an empty directory", cfg.DataDir)
	}
	return true, err
}

// listenCluster opens the cluster port. The returned TLS state is nil without certificates.
func listenCluster(srv *Server, nodeOf func(address string) (id string, ok bool)) (*raftstore.StreamLayer, *raftstore.ClusterTLS, error) {
	cfg := &srv.cfg
	o := raftstore.StreamOptions{Bind: cfg.ClusterAddr, Advertise: cfg.ClusterAdvertise, NodeID: cfg.NodeID, NodeOf: nodeOf, Logger: srv.log}
	if cfg.ClusterCert != "" {
		var err error
		if o.TLS, err = loadClusterTLS(cfg); err != nil {
			return nil, nil, exit.With(exit.Usage, err)
		}
	}
	layer, err := raftstore.Listen(o)
	if err != nil {
		return nil, nil, fmt.Errorf("--cluster-addr: %w", err)
	}
	return layer, o.TLS, nil
}

// loadClusterTLS reads the node's certificate, its key and the CA.
func loadClusterTLS(cfg *Config) (*raftstore.ClusterTLS, error) {
	certs, err := raftstore.LoadClusterTLS(raftstore.ClusterTLSFiles{Cert: cfg.ClusterCert, Key: cfg.ClusterKey, CA: cfg.ClusterCA}, cfg.logger)
	if err == nil && certs.NodeID() != cfg.NodeID {
		return nil, fmt.Errorf("--cluster-cert %s is the certificate of node %s, and --node-id is %s", cfg.ClusterCert, certs.NodeID(), cfg.NodeID)
	}
	return certs, err
}

// nodeOf returns the id of the node at address. It is not called before c.members is set.
func (c *clusterNode) nodeOf(address string) (id string, ok bool) { return c.members.NodeOf(address) }

func (c *clusterNode) open(ctx context.Context, srv *Server) (err error) {
	cfg, log := &srv.cfg, srv.log
	address := c.layer.Addr().String()
	c.client = raftstore.NewInternalClient(c.layer, raftstore.InternalClientOptions{})
	c.members, err = raftstore.NewMembership(raftstore.MembershipOptions{
		FS: osfile.FS, Dir: cfg.DataDir, Identity: c.identity, Caller: raftstore.NewCaller(c.link.observe(c.client.Do)),
		Address: address, API: srv.advertisedAPI(), Version: version.Read().Version,
		Join: cfg.Join, Expect: cfg.BootstrapExpect, Token: cfg.joinToken,
		Stopped: func(err error) { c.stopped <- err },
		Added:   c.noteAdded,
		Logger:  log,
	})
	if err != nil {
		return err
	}
	c.server = raftstore.ServeInternal(c.layer.HTTPListener(), c.route, raftstore.InternalServerOptions{Logger: log})
	if c.identity.ClusterID() == "" {
		log.Info("waiting for other nodes", "node", cfg.NodeID, "address", address, "join", cfg.Join, "expect", cfg.BootstrapExpect)
		if cfg.BootstrapExpect != 1 { // otherwise there is nothing to wait for
			defer srv.listeners.refuseMeanwhile("node " + cfg.NodeID + " is in no cluster yet, and waits for the nodes of its --join: " +
				"start them, or see this node's log for why they cannot be reached")()
		}
	}
	if err := c.members.Form(ctx); err != nil {
		return clusterError(err)
	}
	c.node = raftstore.NewNode(raftstore.Config{
		ID: raft.ServerID(cfg.NodeID),
		Transport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: c.layer, MaxPool: raftstore.KeptConnections, MaxRPCsInFlight: 2, Timeout: raftTimeout, Logger: hclog.NewNullLogger(),
			ServerAddressProvider: c.members,
		}),
		ElectionTimeout: cfg.ElectionTimeout,
		EntryBytes:      cfg.EntryBytes,
		EntriesInFlight: cfg.EntriesInFlight,
		Members:         c.members,
		Single:          c.identity.Converting(),
		Begin: func(ctx context.Context, m engine.Machine, s *raftstore.Store, snapshots *raftstore.SnapshotStore) error {
			if err := raftstore.ConvertSingle(ctx, c.identity, m, s, snapshots, address); err != nil {
				return err
			}
			return c.identity.Found(s, s, snapshots)
		},
		Logger: log,
	})
	c.link.status, c.link.dial, c.link.log = c.node.Status, c.layer.DialHTTP, log
	c.adapter = c.newAdapter(cfg.NodeID)
	return nil
}

// route routes a request from another node. A forwarded client request must never reach the
// membership handlers, so routing uses the raw path: a client could craft any decoded one.
func (c *clusterNode) route(ctx *fasthttp.RequestCtx) {
	path := string(ctx.URI().PathOriginal())
	if api.HandedOn(ctx) || !raftstore.OwnPath(path) {
		c.serveForwarded(ctx)
		return
	}
	status, response := c.members.Handle(context.Background(), path, raftstore.PeerOf(ctx), ctx.PostBody())
	ctx.SetStatusCode(status)
	ctx.SetContentType("application/json")
	ctx.SetBody(response)
}

// clusterError attaches exit.Expelled to errors that a restart cannot fix: the cluster rejects the
// node, or its identity is unusable.
func clusterError(err error) error {
	for _, final := range []error{raftstore.ErrRefused, raftstore.ErrIdentity, raftstore.ErrDamaged, raftstore.ErrFuture} {
		if errors.Is(err, final) {
			return exit.With(exit.Expelled, err)
		}
	}
	return err
}

// explainNode is like datadir.ExplainOpen, but adds no advice to cluster errors, which have their
// own.
func explainNode(dir string, err error) error {
	if final := clusterError(err); final != err {
		return final
	}
	return datadir.ExplainOpen(dir, err)
}

func (c *clusterNode) newAdapter(nodeID string) *clusterAdapter {
	return &clusterAdapter{
		id: nodeID, log: c.node, forward: c.client.Do, clusterID: c.identity.ClusterID,
		memberInfo: func(id string) raftstore.Member {
			for _, m := range c.members.Members() {
				if m.ID == id {
					return m
				}
			}
			return raftstore.Member{}
		},
		remove:   c.members.Remove,
		transfer: c.members.Transfer,

		transferable: c.members.Transferable,
		brokenLinks:  c.members.BrokenLinks,
		isLinkBroken: c.link.isBroken,
	}
}

// close closes the cluster's components, except for raft's transport, which closes with the engine.
func (c *clusterNode) close(log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	var errs []error
	if c.members != nil {
		errs = append(errs, c.members.Close())
	}
	if c.server != nil {
		if err := c.server.Shutdown(ctx); err != nil { // no failure: that node treats it like any broken connection
			log.Warn("a request of another node did not finish before shutdown", "error", err)
		}
	}
	if c.client != nil {
		errs = append(errs, c.client.Close())
	}
	return errors.Join(append(errs, c.layer.Close())...)
}
