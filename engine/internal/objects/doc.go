// Package objects groups the packages that keep what users create. It has no code.
//
//	accounts  accounts, API keys, signing secrets and domains
//	vault     the accounts' encryption keys, with which it encrypts payloads and secrets
//	catalog   applications, endpoints, event types, and any other kind of record
//	queues    named queues
//
// A new kind of object needs a package here only if it has behaviour. Otherwise it is a
// declaration in package record, which package catalog serves.
package objects
