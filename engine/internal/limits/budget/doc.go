// Package budget bounds the data that the customer of one application can make the server store.
//
// A customer's requests carry a mark in their context; see [WithCustomer]. Requests without it are
// the company's own, and cost nothing. A budget has three parts, so that an exhausted part does not
// stop the others:
//
//   - Requests pay for changes, test events and single resends. Beyond it they are refused.
//   - Tasks pay for the attempts of recoveries and replays. Beyond it they slow down.
//   - Responses pay for what a receiver returns. Beyond it only their start is stored.
//
// The refill is slow, because the data stays for months. A recovery is not slowed by that: the
// attempt with which a message first arrives is refunded. Refunds need a first attempt, so failing
// endpoints must leave a reserve, and tasks get one trial in each [TrialInterval] beyond the
// budget. The company's own messages bound the refunds.
//
// The balances are in the leader's memory, so a restart or a new leader refills them. Jobs and
// resends store who asked for them, and remain subject to the budget. The package starts no
// goroutines.
package budget
