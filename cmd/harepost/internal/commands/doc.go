// Package commands implements the commands that call a running server, such as send, deliveries,
// top and backup. They use only the public API.
//
// Each command is a struct of flags with a Run method. It embeds flags of package remote for its
// credentials, and kong calls their ProvideSession method for the session that Run receives. Run
// passes a route to the view of its object, which makes the request and prints the response: see
// package view, and queues.go for an example.
package commands
