// Package svixcmd implements the commands for the Svix-compatible API: apps, endpoints,
// event-types, messages, "svix token" and "import svix".
//
// The commands have the same structure as the commands in package commands: each receives a session
// from package remote, and prints through package view. Most embed apiFlags.
//
// Its tests run the commands, in cmd/harepost and test/e2e.
package svixcmd
