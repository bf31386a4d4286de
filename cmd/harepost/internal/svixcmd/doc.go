// Package svixcmd implements the commands for the Svix-compatible API: apps, endpoints,
// event-types, messages, "svix token" and "import svix".
//
// Most commands embed apiFlags and make one request. With --json they print the server's response,
// including fields that they do not know.
package svixcmd
