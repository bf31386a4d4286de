// Package budget bounds the data that the customer of one application can make the server store.
//
// The context of a customer's request identifies the customer; see [WithCustomer]. All other requests
// come from the company that owns the account, and are not charged. A budget has three parts, so that
// exhausting one part does not stop the work that the other parts pay for:
//
//   - The part for requests pays for changes, test events and single resends. When it is exhausted,
//     requests are refused.
//   - The part for tasks pays for the attempts of recoveries and replays. When it is exhausted, these
//     tasks slow down.
//   - The part for responses pays for storing what a receiver returns. When it is exhausted, only the
//     start of each response is stored.
//
// A budget refills slowly, because the data is kept for months. The slow refill does not delay a
// recovery, because the first attempt that delivers a message successfully is refunded. A task must
// be able to pay for an attempt before it can get a refund. So failing endpoints may not spend a
// reserved share of the budget, and tasks get one trial attempt beyond the budget in each
// [TrialInterval]. The refunds are bounded by the number of messages that the company itself has
// sent.
//
// The balances are kept in the leader's memory, so a restart or a change of leader refills them. Jobs
// and resends store whether a customer requested them, and so remain subject to the budget. The
// package starts no goroutines.
package budget
