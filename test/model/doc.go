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
// A second test lets the server grow old. After a few steps with the ledger, it restarts with drawn
// retention times, a size limit and times for the operator's events. Hours and days then pass on a
// stepped clock, while the customers of two accounts send, go quiet or are deleted. The ledger cannot
// predict what is dropped, so that test checks only invariants: no panic, no status 500, no logged
// error that the script has not caused, and no unset time in a response, a webhook or the log. It reads
// every GET route of both OpenAPI documents, and checks the responses with apitest. A route with a new
// kind of id fails until addCompany or addCustomerOf creates its subject. Every run ends with a dead
// endpoint that outlives its attempts, and checks that retention and the size limit have dropped data.
//
// `make test` runs 20 scripts of the first test and 6 of the second, and `make delivery-model` many more.
// A failing test prints the events of the shortest run that failed, and a command that runs that script
// again. Reproducing a bug that depends on the order of the server's goroutines may need several tries,
// with -count.
package model
