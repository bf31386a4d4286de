package main

type clusterCmd struct {
	Status   clusterStatusCmd   `cmd:"" help:"Show the nodes, the leader and the replication lag."`
	Remove   clusterRemoveCmd   `cmd:"" help:"Remove a node from the cluster permanently."`
	Transfer clusterTransferCmd `cmd:"" aliases:"transfer-leader" help:"Transfer leadership to another node."`
	Snapshot clusterSnapshotCmd `cmd:"" help:"Take a snapshot on one node and compact its log."`
	Certs    clusterCertsCmd    `cmd:"" help:"Generate a CA and certificates for the nodes."`

	clusterOfflineCmds `embed:""`
}
