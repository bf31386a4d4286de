// Package objects groups the packages that keep what users create. It has no code.
//
//	accounts   accounts, API keys, signing secrets and domains
//	catalog    applications, endpoints, event types, and any other kind of record
//	receivers  credentials, signature formats, previews and the order of an endpoint
//	queues     named queues
//	schedules  schedules and their runs
//
// A new kind of object needs a package here only if it has behaviour. Otherwise it is a
// declaration in package record, which package catalog serves.
package objects
