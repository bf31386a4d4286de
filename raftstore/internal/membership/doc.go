// Package membership decides which nodes belong to a cluster and whether they can be trusted.
//
// An [Identity] stores a node's id, its cluster and its incarnations in cluster/node.json. A
// [Membership] exchanges a [Hello] with every other node over internal HTTP and keeps its records
// of them in cluster/peers.json. On that basis it founds or joins a cluster, refuses nodes that
// return with an outdated directory, promotes and removes members, and picks the target of a
// leadership transfer.
//
// See [Membership] for the order of calls and the rules of trust, and [Membership.Form] for the
// founding protocol.
package membership
