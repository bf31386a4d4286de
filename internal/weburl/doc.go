// Package weburl has the rules about URLs that the server, the client and the command line share:
// how credentials are masked, which names change a path, and which ports belong to other protocols.
//
// It imports only the standard library, as package client promises, and keeps no state.
package weburl
