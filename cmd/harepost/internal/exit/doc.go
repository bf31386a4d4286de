// Package exit defines the exit statuses of harepost and attaches them to errors.
//
// A command returns an error, and main exits with [StatusOf] that error. In addition, a second
// SIGINT or SIGTERM exits immediately with status 130 or 143.
package exit
