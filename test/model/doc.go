// Package model tests that every accepted send or message arrives or visibly fails, and that all
// views of it agree. It has no other code.
//
// An engine and the API's handlers run under testing/synctest, on a file system in memory. A random
// script acts as the users, the receivers and the machine. A ledger predicts the status and the
// attempts of each delivery from the script and from the requests that the receivers get. After
// each step, every view is compared with the ledger. So is the list of conditions: its verdict must
// be clean exactly when the ledger has no work that needs a person. Whatever else is pending must
// arrive by itself once the receivers work.
//
// The ledger does not predict when an attempt starts, which is the scheduler's choice. But that
// decides which deliveries an action finds. So the script also seeds the engine's jitter and ids,
// and the receivers handle simultaneous requests one by one, in the order of their ids.
//
// `make test` plays 20 scripts, and `make delivery-model` many more. A failure prints what happened
// in its shortest run, and a command that plays that script again. A fault that depends on the
// order of the server's goroutines may need several tries, with -count.
package model
