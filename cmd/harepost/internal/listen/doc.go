// Package listen implements "harepost listen", which brings webhooks to a developer's machine in one
// of two ways.
//
// As a receiver, it prints requests, verifies their signatures, simulates failures and forwards to a
// local application. The demo reuses its [Receiver].
//
// As a relay, it reads a server's polling endpoint and posts each message to a local URL, so it needs
// no public address. The relay confirms a message to the server only after the local application has
// accepted the message, or after the relay has reported the failure to the user. The relay runs on one
// goroutine.
package listen
