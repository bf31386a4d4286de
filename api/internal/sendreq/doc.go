// Package sendreq decodes and validates sends, splits batches, and encodes receipts.
//
//	r := parser.Acquire(account, body)
//	defer r.Release()
//	err := r.Decode(idempotencyKeyHeader, now) // fills r.Send and r.Warnings
//
// A dialect whose sends are not JSON fills a Request through the Request's Set and Add methods. The
// first argument of these methods is the name by which an error message refers to the value.
//
// This is the hot path. Requests are pooled, and the strings of r.Send alias the body.
package sendreq
