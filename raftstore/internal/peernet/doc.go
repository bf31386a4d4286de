// Package peernet connects the nodes of a cluster.
//
// A [StreamLayer] listens on the cluster port, which carries both raft and internal HTTP. Nodes
// authenticate each other with mutual TLS ([ClusterTLS]), using certificates from [MakeCerts].
// Without TLS, only loopback addresses are allowed.
//
// [InternalServer] and [InternalClient] carry membership messages and forwarded API requests. A
// request is processed at most once, and a failed call reports whether it may have been processed
// ([ErrUnknown]) or certainly was not ([ErrNotSent]).
//
// Shut down the server and close the client before closing the layer, which waits for its
// goroutines.
package peernet
