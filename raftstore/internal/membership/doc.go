// Package membership decides which nodes belong to a cluster and whether they can be trusted.
//
// An [Identity] stores a node's id, its cluster and its incarnations in cluster/node.json. An
// incarnation is one run of the process on the data directory. A [Membership] exchanges a [Hello]
// with every other node over internal HTTP, and stores what it has learned about those nodes in
// cluster/peers.json. With that information, the Membership founds or joins a cluster, refuses nodes
// that return with an outdated copy of their data directory, promotes and removes members, and picks
// the target of a leadership transfer.
//
// See [Membership] for the order of calls and the rules of trust, and [Membership.Form] for the
// founding protocol.
package membership
