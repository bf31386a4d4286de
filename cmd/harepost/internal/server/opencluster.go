package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"

	"github.com/VictoriaMetrics/metrics"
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
	o := openedCluster{srv: srv, identity: identity, stopped: make(chan error, 1)}
	if o.layer, o.certs, err = listenCluster(srv, o.nodeOf); err != nil {
		return nil, err
	}
	if err := o.open(ctx); err != nil {
		return nil, errors.Join(err, o.close())
	}
	return &o.clusterNode, nil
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
		files := raftstore.ClusterTLSFiles{Cert: cfg.ClusterCert, Key: cfg.ClusterKey, CA: cfg.ClusterCA}
		var err error
		if o.TLS, err = raftstore.LoadClusterTLS(files, srv.log); err != nil {
			return nil, nil, exit.With(exit.Usage, err)
		}
		if got := o.TLS.NodeID(); got != cfg.NodeID {
			return nil, nil, exit.Usagef("--cluster-cert %s is the certificate of node %s, and --node-id is %s", cfg.ClusterCert, got, cfg.NodeID)
		}
	}
	layer, err := raftstore.Listen(o)
	if err != nil {
		return nil, nil, fmt.Errorf("--cluster-addr: %w", err)
	}
	return layer, o.TLS, nil
}

// An openedCluster is a clusterNode together with its components.
type openedCluster struct {
	clusterNode
	srv      *Server
	identity *raftstore.Identity
	layer    *raftstore.StreamLayer
	certs    *raftstore.ClusterTLS // nil without certificates
	client   *raftstore.InternalClient
	server   *raftstore.InternalServer
	members  *raftstore.Membership
	node     *raftstore.Node
	stopped  chan error // capacity 1
}

// nodeOf returns the id of the node at address. It is not called before o.members is set.
func (o *openedCluster) nodeOf(address string) (id string, ok bool) { return o.members.NodeOf(address) }

func (o *openedCluster) open(ctx context.Context) (err error) {
	cfg, log := &o.srv.cfg, o.srv.log
	address := o.layer.Addr().String()
	o.client = raftstore.NewInternalClient(o.layer, raftstore.InternalClientOptions{})
	o.members, err = raftstore.NewMembership(raftstore.MembershipOptions{
		FS: osfile.FS, Dir: cfg.DataDir, Identity: o.identity, Caller: raftstore.NewCaller(o.client.Do),
		Address: address, API: o.srv.advertisedAPI(), Version: version.Read().Version,
		Join: cfg.Join, Expect: cfg.BootstrapExpect, Token: cfg.joinToken,
		Stopped: func(err error) { o.stopped <- err },
		Logger:  log,
	})
	if err != nil {
		return err
	}
	o.server = raftstore.ServeInternal(o.layer.HTTPListener(), o.route, raftstore.InternalServerOptions{Logger: log})
	if o.identity.ClusterID() == "" {
		log.Info("waiting for other nodes", "node", cfg.NodeID, "address", address, "join", cfg.Join, "expect", cfg.BootstrapExpect)
	}
	if err := o.members.Form(ctx); err != nil {
		return clusterError(err)
	}
	o.node = raftstore.NewNode(raftstore.Config{
		ID: raft.ServerID(cfg.NodeID),
		Transport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: o.layer, MaxPool: raftstore.KeptConnections, MaxRPCsInFlight: 2, Timeout: raftTimeout, Logger: hclog.NewNullLogger(),
			ServerAddressProvider: o.members,
		}),
		ElectionTimeout: cfg.ElectionTimeout,
		EntryBytes:      cfg.EntryBytes,
		EntriesInFlight: cfg.EntriesInFlight,
		Members:         o.members,
		Single:          o.identity.Converting(),
		Begin: func(ctx context.Context, m engine.Machine, s *raftstore.Store, snapshots *raftstore.SnapshotStore) error {
			if err := raftstore.ConvertSingle(ctx, o.identity, m, s, snapshots, address); err != nil {
				return err
			}
			return o.identity.Found(s, s, snapshots)
		},
		Logger: log,
	})
	o.clusterNode.replica = o.node
	o.clusterNode.adapter = o.newAdapter()
	o.clusterNode.address = o.layer.BoundAddr().(*net.TCPAddr).AddrPort()
	o.clusterNode.metrics = func(w io.Writer) {
		o.node.WriteMetrics(w)
		if o.certs != nil {
			metrics.WriteGaugeUint64(w, "harepost_cluster_certificate_not_after_timestamp_seconds", uint64(max(o.certs.NotAfter().Unix(), 0)))
		}
	}
	o.clusterNode.checkCerts = func() {
		if o.certs != nil {
			o.certs.WarnOfEnd()
		}
	}
	o.clusterNode.reloadCerts, o.clusterNode.setJoinToken = o.certs.Reload, o.members.SetToken
	o.clusterNode.stopped = o.stopped
	o.clusterNode.start = func(e *engine.Engine) {
		o.members.RequireCommands(e.RequiredProtocol)
		o.members.Start(o.node.Consensus(), e.FitToLead)
	}
	o.clusterNode.leave = func() {
		if err := o.members.Close(); err != nil {
			log.Warn("could not save the list of cluster members: check the disk", "error", err)
		}
	}
	o.clusterNode.close = o.close
	return nil
}

// route routes a request from another node. A forwarded client request must never reach the
// membership handlers, so routing uses the raw path: a client could craft any decoded one.
func (o *openedCluster) route(ctx *fasthttp.RequestCtx) {
	path := string(ctx.URI().PathOriginal())
	if api.HandedOn(ctx) || !raftstore.OwnPath(path) {
		o.serveForwarded(ctx)
		return
	}
	status, response := o.members.Handle(context.Background(), path, raftstore.PeerOf(ctx), ctx.PostBody())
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

func (o *openedCluster) newAdapter() *clusterAdapter {
	return &clusterAdapter{
		id: o.srv.cfg.NodeID, log: o.node, forward: o.client.Do, clusterID: o.identity.ClusterID,
		memberInfo: func(id string) (api, version string) {
			for _, m := range o.members.Members() {
				if m.ID == id {
					return m.API, m.Version
				}
			}
			return "", ""
		},
		remove:   o.members.Remove,
		transfer: o.members.Transfer,

		transferable: o.members.Transferable,
		explain:      explainMembership,
	}
}

// close closes the cluster's components, except for raft's transport, which closes with the engine.
func (o *openedCluster) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	var errs []error
	if o.members != nil {
		errs = append(errs, o.members.Close())
	}
	if o.server != nil {
		errs = append(errs, o.server.Shutdown(ctx))
	}
	if o.client != nil {
		errs = append(errs, o.client.Close())
	}
	return errors.Join(append(errs, o.layer.Close())...)
}
