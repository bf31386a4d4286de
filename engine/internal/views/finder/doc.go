// Package finder searches the objects of one account, or of all, for a text that a user has typed.
//
// The package keeps no index, and no goroutine outlives a search. Ids, uids, event ids and tags are
// looked up by key. Names and URLs are matched in a scan of the records, which decodes only the first
// fields of each record.
//
// Without an index, startup, snapshots and erasure need no code for the search, and a send needs no
// additional write. The cost is a scan of about 0.1 s for 100,000 applications and as many endpoints.
//
// A text of several words is either a name, or a customer's name combined with an event id or a tag.
// For such a text, the scan also scores how well the words match each application.
//
// If nothing matches exactly, the text may be a value by which a sender identifies its request, such
// as an idempotency key or a label (a "mark" in the code). The key of a message from a source is
// stored only as a hash of the key and the application, so that hash is looked up for each
// application. The state has an index of the sends' idempotency keys. Their other marks have none, so
// the newest deliveries are scanned, and a cursor
// lets the caller continue with older deliveries.
//
// Every step of a search has a work limit. A search that reaches a limit returns the results so far,
// and reports what it has not searched.
package finder
