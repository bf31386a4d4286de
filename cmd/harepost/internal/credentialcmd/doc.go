// Package credentialcmd has the flags and the output that stored credentials and endpoints share:
// those of an OAuth2 client and of certificates.
//
// The flags read secrets from files, the standard input or variables. No error and no output has one.
package credentialcmd
