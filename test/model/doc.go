// Package model tests that every accepted send or message arrives or visibly fails, and that all views
// of it agree. A view is any place where the server shows its state. The package has no other code.
//
// An engine and the API's handlers run under testing/synctest, on a file system in memory. A random
// script acts as the users, the receivers and the machine. A reference model, the ledger, predicts the
// status and the attempts of each delivery from the script and from the requests that the receivers
// get. After each step, every view is compared with the ledger. The list of conditions is compared too:
// it must report no problem if and only if the ledger has no work that needs a person's action. All
// other pending deliveries must arrive without intervention once the receivers work.
//
// The ledger does not predict when an attempt starts, which is the scheduler's choice. But the timing
// decides which deliveries an action of the script affects. To make runs repeatable, the script also
// seeds the engine's jitter and ids, and the receivers handle simultaneous requests one by one, in the
// order of their ids.
//
// `make test` runs 20 scripts, and `make delivery-model` many more. A failing test prints the events of
// the shortest run that failed, and a command that runs that script again. Reproducing a bug that
// depends on the order of the server's goroutines may need several tries, with -count.
package model
