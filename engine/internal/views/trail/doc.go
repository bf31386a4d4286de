// Package trail stores, lists and expires the entries of the audit trail.
//
// An entry is a record of its account, and so is replicated, backed up, checked and erased like any
// other. An index under command.ServerAccount orders the entries of all accounts, for the operator
// and for retention. The records are attached to the command that makes the change, so the state has
// both or neither. [Service.Note] records the acts that have no command, such as a backup.
//
// The service that decides on a change describes it, and the actor travels in the context, so every
// dialect is covered.
//
// The trail needs protocol.Release0_3, and never refuses a change. Until that version is in effect, the
// entries go to the server's log.
//
// The engine's runner runs [Service.Tasks]. All methods are safe for concurrent use.
package trail
