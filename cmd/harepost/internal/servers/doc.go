// Package servers implements "harepost servers": the commands that work on two independent servers.
//
// They use the public API with each server's admin token. Accounts have different ids on each server,
// so they are matched by name. No command deletes anything, and each can be run again after a failure.
package servers
