// Command harepost is the Harepost server and its command line tools. Run "harepost help all" for the
// commands and exit statuses.
//
// This package declares the command tree, shell completion and the bench commands. The other
// commands are implemented under internal:
//
//	server    serve
//	commands  commands that call a server's API
//	svixcmd   commands for the Svix-compatible API
//	offline   commands that work on data directories, backups and keys
//	listen    a receiver and a relay for development
//	podupdate rolling updates in Kubernetes
//	demo      the single-server and cluster demos
//	agedstore the data directory for "bench messages --aged"
//	version   build information
//
// A command is a struct of flags with a Run method. Kong fills the struct from the command line,
// from HAREPOST_ variables and, for serve, from a config file. Run gets its streams and context
// from a [terminal.Shell], so tests can run the whole program in their own process.
//
// The tests in this package run the program in that way. Tests that need separate processes are in
// test/smoke and test/e2e.
//
// A command that calls a server also receives a Session from package remote, and prints the responses
// through package view.
package main
