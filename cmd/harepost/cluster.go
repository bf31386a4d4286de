package main

// clusterCmd implements "harepost cluster".
type clusterCmd struct {
	Status   clusterStatusCmd   `cmd:"" help:"Show the nodes, the leader and the replication lag."`
	Remove   clusterRemoveCmd   `cmd:"" help:"Remove a node from the cluster permanently."`
	Transfer clusterTransferCmd `cmd:"" aliases:"transfer-leader" help:"Transfer leadership to another node."`
	Snapshot clusterSnapshotCmd `cmd:"" help:"Take a snapshot on one node and compact its log."`
	Certs    clusterCertsCmd    `cmd:"" help:"Generate a CA and certificates for the nodes."`
	Detach   clusterDetachCmd   `cmd:"" help:"Convert the last node's data directory for a standalone server. Offline."`
	Recover  clusterRecoverCmd  `cmd:"" help:"Rebuild a cluster from surviving nodes after losing its majority. Offline."`
}
