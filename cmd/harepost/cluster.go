package main

import (
	"github.com/harepost/harepost/cmd/harepost/internal/commands"
	"github.com/harepost/harepost/cmd/harepost/internal/offline"
	"github.com/harepost/harepost/cmd/harepost/internal/podupdate"
)

// clusterCmd implements "harepost cluster".
type clusterCmd struct {
	Status   commands.ClusterStatusCmd   `cmd:"" help:"Show the nodes, the leader and the replication lag."`
	Remove   commands.ClusterRemoveCmd   `cmd:"" help:"Remove a node from the cluster permanently."`
	Transfer commands.ClusterTransferCmd `cmd:"" aliases:"transfer-leader" help:"Transfer leadership to another node."`
	Snapshot commands.ClusterSnapshotCmd `cmd:"" help:"Take a snapshot on one node and compact its log."`
	Certs    offline.ClusterCertsCmd     `cmd:"" help:"Generate a CA and certificates for the nodes."`
	Detach   offline.ClusterDetachCmd    `cmd:"" help:"Convert the last node's data directory for a standalone server. Offline."`
	Recover  offline.ClusterRecoverCmd   `cmd:"" help:"Rebuild a cluster from surviving nodes after losing its majority. Offline."`

	UpdatePods podupdate.Cmd `cmd:"" help:"Replace outdated pods in Kubernetes without losing the majority."`
}
