// Package finder searches the objects of one account, or of all, for a text that a user has typed.
//
// It keeps no index, and no goroutine outlives a search. Ids, uids, event ids and tags are
// looked up by key. Names and URLs are matched in a scan of the records, which decodes only their
// first fields.
//
// A start, a snapshot and an erasure thus need no code for the search, and a send no further write.
// The price is about 0.1 s for 100,000 applications and as many endpoints.
//
// A text of several words is a name, or else a customer's name around an event id or a tag. The
// scan then also scores how well the words name each application.
//
// Without an exact hit, the text may be a mark of a request. The key of a source's message is stored
// only in a hash with its application, so that hash is looked up for each application. The marks of
// sends have no index, so the newest deliveries are scanned, and a cursor continues with older ones.
//
// Every step has a bound. A search that reaches one returns what it has found, and names what is left.
package finder
