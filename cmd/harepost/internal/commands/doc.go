// Package commands implements the commands that call a running server, such as send, deliveries,
// top and backup. They use only the public API.
//
// Each command is a struct of flags with a Run method. For its credentials, the struct embeds flags
// from package remote. Kong calls the ProvideSession method of those flags, and passes the resulting
// session to Run. Run passes an API route to the View for the kind of object that the command handles,
// and the View makes the request and prints the response. See package view, and queues.go for an
// example.
package commands
