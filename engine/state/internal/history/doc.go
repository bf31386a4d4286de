// Package history stores messages and their attempts in the state's Pebble database.
//
// The applier writes through a [Writer], in the same batch as the delivery's row. Any goroutine may
// use a [Reader]. The package starts no goroutines and reads no clock.
//
// The history has its own key spaces, because messages and attempts are kept longer than the
// deliveries' rows, and are listed by other fields. The cost is several keys for each attempt. The
// history stores an attempt in the same encoding as the delivery's row does, so that a new field is
// available for sends and messages alike, although this stores the attempt's status and times
// redundantly.
//
// # Keys
//
// The layout is part of the on-disk format. Each key begins with its letter and 8 bytes of account.
// Numbers are big-endian. The id of an endpoint has 20 bytes; other ids, hashes and lists have 16.
//
//	M message                    a message
//	P period message             its payload; period (2 bytes) is the retention in days or hours
//	A message endpoint attempt   an attempt, with its response if the response is short
//	R message endpoint attempt   a longer response
//	T period message endpoint attempt   the request that a transformation has made; kept like the payload
//	W message endpoint delivery  marks a pending delivery in Pebble, which keeps retention from dropping
//	                             the message (a "hold" in the code); the value is the due time
//	D period hash                an application's eventId; the value is the message's id
//	E period hash                like D, but written before protocol.Release0_3; the hash has no group
//	L day list class type id     index of an application's messages
//	I day list class type id     index of an endpoint's attempts; the value is the message's id
//	G day list class type id     index of an endpoint's messages; the class is their status there
//	C day list minute            an endpoint's successes and failures in a minute of the day
//	Q day endpoint offset        a message at a polling endpoint; the value is the message's id and its
//	                             sequence number at the endpoint
//	B endpoint                   the last offset and the last sequence number of a polling endpoint
//	H                            the horizon: the cutoff of the last retention pass that dropped data
//
// The keys of messages, payloads and attempts sort by message id, so new data is appended and
// retention can drop key ranges. For the same reason, an index key begins with the day (4 bytes) of
// the id that it refers to.
//
// # Lists
//
// The list in an index key is a hash of three things: an application, optionally an endpoint, and
// optionally a channel or a tag. Each item (a message or an attempt) is in the list without a channel
// or tag, and in one more list for each of its channels and tags. The class (1 byte) is the value
// that status filters select by, and the type is 8 bytes of the event type's hash. The index keys
// that differ only in their id form a series.
//
// Every filter selects whole series, so reading a page never reads an item that the filter rejects. A
// page costs the reads of its items, plus about two seeks for each selected series on each day that
// the page covers. Only a filter by both channel and tag intersects two lists, which costs up to two
// seeks for each item of the shorter list.
//
// An application with many event types would have as many series, and so as many seeks. So once an
// application has used about 150 event types in a day, the leader marks its further messages as
// pooled. The items of pooled messages are all indexed under the type 0. They are also indexed in a
// second list under their real types, which only a filter by type reads. Applications with fewer
// event types do not need these additional keys.
//
// The hash of a tag or an eventId begins with a prefix, called the group, that depends only on the
// text of the tag or eventId and not on the application. So [Reader.LookUp] finds a tag or an eventId
// in all applications with one seek for each day or period, and a message needs no additional key for
// that search. The eventIds that release 0.2.0 stored have no group and stay under E, which costs
// nothing once that key space is empty. If their application is not known, only a bounded scan can
// find them.
//
// An in-memory delivery has no index entry, because most deliveries succeed within milliseconds. The
// lists and counts of an endpoint add the in-memory deliveries to what the index shows; see
// [Waiting].
//
// The attempts of one message have no index. Their keys are adjacent, and a page reads them all. The
// overall status of a message is derived from its attempts and its W keys, with two seeks, because
// storing the status would add a read to every attempt. Only the list of skipped endpoints is stored
// in the message's row.
//
// # Retention
//
// The leader plans deletions with [Reader.PlanDrop], and the applier executes them with
// [Writer.Drop]. A message with a pending delivery keeps its row, payload and attempts, even if the
// payload has expired. Past the cutoff, such a message stays listed only at the endpoints where it is
// pending. An index entry may outlive its message, so readers skip entries whose message is missing.
package history
