// Package svixcmd implements the commands for the Svix-compatible API: apps, endpoints,
// event-types, messages, "svix token" and "import svix".
//
// They are written like those of package commands, with a session and a view. Most embed apiFlags.
package svixcmd
