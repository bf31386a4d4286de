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
// The ledger does not predict when an attempt starts, which is the scheduler's choice. So the
// jitter of retries cannot fail a run, but a seed does not always repeat one. A failure therefore
// prints what happened in its own run.
//
// `make test` plays 20 scripts, and `make delivery-model` many more. To repeat a failure, pass the
// -rapid.seed that it prints.
package model
