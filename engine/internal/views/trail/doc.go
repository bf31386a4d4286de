// Package trail stores, lists and expires the entries of the audit trail.
//
// An entry is a record of its account, and so is replicated, backed up, checked for damage and erased
// like any other record. An index under command.ServerAccount orders the entries of all accounts, for
// the operator's list and for retention. An entry's records are attached to the command that makes
// the audited change, so the state has either both the change and the entry, or neither.
// [Service.Note] records the actions that have no command, such as a backup.
//
// The service that makes a change also describes the change, and the context carries the actor. So
// changes are audited whichever API (Harepost's, Svix's or QStash's) has requested them.
//
// The engine's runner runs [Service.Tasks]. All methods are safe for concurrent use.
package trail
