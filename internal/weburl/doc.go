// Package weburl has the rules about URLs that the server, the client and the command line share: how
// credentials are masked, which names (such as "..") cannot be used as a path segment, and which ports
// belong to other protocols.
//
// It imports only the standard library, because package client promises to have no other dependency. It
// keeps no state.
package weburl
