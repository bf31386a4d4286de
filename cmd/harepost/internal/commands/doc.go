// Package commands implements the commands that call a running server, such as send, deliveries,
// top and backup. They use only the public API, through package client.
//
// Each command is a struct of flags with a Run method. It embeds flags of package remote for its
// credentials, and kong calls their ProvideSession method for the session that Run receives. With
// --json it prints the server's response, including fields that it does not know.
package commands
