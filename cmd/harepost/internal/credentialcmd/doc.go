// Package credentialcmd has the flags and the output for OAuth2 clients and for certificates. The
// commands for stored credentials and the commands for endpoints share them.
//
// The flags read secrets from files, the standard input or environment variables. No error and no
// output contains a secret.
package credentialcmd
