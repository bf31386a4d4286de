// Package scheduler decides which attempt of which delivery starts next, and
// when. It is pure: it has no clock, no goroutine, no lock and no I/O. Time is
// an argument (Done, Recorded and StoredBelow use that of the latest call
// that had one), and the caller serialises all calls, for instance with one
// mutex.
//
// # Lanes and URLs
//
// A lane is one account's traffic to one host (scheme, host and port), or in one flow. Within a
// lane, each URL has its own queue, ordered by [Position]: due time, delivery, attempt. A response
// affects only its URL, while a connection failure affects the whole lane. A failing URL therefore
// does not delay the other URLs of its host.
//
// [Options].URLs bounds the URLs of a lane that have their own state. When a lane is full, a new
// URL evicts an idle one. If none is idle, further URLs use the lane's shared queue, which has hash
// 0 and is lane.rest in the code.
//
// # Unpaced items
//
// The result of an item with [Item].Unpaced says nothing about other items. Such items have a lane
// of their own beside the key's paced lane; see the type laneID. Its controls count results
// but limit nothing, and its URLs have no tail. Configured limits, bands and claims apply to both.
//
// QStash's messages are unpaced: each result concerns one job, so they must pass the breaker of
// sends to the same URL. The disk queue does not mark them, so the data of release 0.3.0 needs no
// migration. The price is that an account with QStash's keys reads the row of each attempt in a
// page, and scans its backlog twice after a start.
//
// # Memory and disk
//
// The caller stores each lane's queue on disk. The scheduler holds only the head of each URL's
// part, so memory use depends on the number of active URLs and not on the backlog.
//
//	        diskNext
//	           |
//	...........|.......................................  queue of one URL
//	  loaded   |  on disk; loaded only if not yet stored
//	  or busy  |
//
// An in-memory item, as in package state, becomes a stored item when StoredBelow passes its log
// entry. It may be missing from the disk queue until then, so it stays loaded at any position.
// All items before diskNext are loaded or busy. Items at or past diskNext are not started until
// a page has filled the gap before them, except for first attempts that are already loaded.
// These rules follow:
//
//   - A stored item at or past diskNext is dropped from memory and read back later.
//   - If a head exceeds Options.HeadItems stored items, the last are dropped,
//     and diskNext becomes the first of these.
//   - Under memory pressure, a stored item that is due much later is left to the disk.
//   - An item becomes stored when the watermark passes it, and is then dropped
//     in the same way, a bounded number of items per call.
//   - When few stored items are left and diskNext is due, the URL asks for a page.
//
// Memory thus holds the in-memory items, the busy items, and at most HeadItems stored items per URL
// (fewer as memory fills, see Options.MemoryItems), plus the tails of failing URLs. The caller
// bounds the in-memory items by keeping the disk close behind its log.
//
// # Item states
//
//	Add ──► waits ──Next──► in flight ──Done──► unrecorded ──Recorded──► gone
//	          ▲                                                            │
//	          └──────────────────────Add of the retry──────────────────────┘
//
// Done frees the slot immediately. The item stays busy, which keeps its disk entry from being
// started again, until Recorded reports that the result is applied. A cancelled delivery is
// Recorded without an attempt. Calls that do not match an item's state, such as Done for an item
// that is not in flight, are safely ignored.
//
// # Pages
//
// NextPage returns a read request. The caller reads its disk queue without the lock, from a
// snapshot taken after NextPage, and passes the result to AddPage. Other calls may run in between.
// Two rules keep an item from being lost or started twice:
//
//   - While a page is being read, the URL drops nothing and its diskNext stays: an item
//     added now may be too late for the snapshot, and AddPage will move
//     diskNext past it.
//   - AddPage skips items that are in memory or busy, and items that were Recorded
//     during the read, which an older snapshot still shows.
//
// The shared queue reads on behalf of all URLs: its pages contain every delivery of the lane from
// its diskNext on, and each is routed to its URL. This is how the URLs of a backlog are discovered
// after a restart. A URL with enough items in memory records its own diskNext and later reads its
// own pages. If its items turn out to be sparse, it returns to the shared cursor. One scan of a
// long queue thus serves all URLs, and one URL's backlog does not hide the deliveries of another.
//
// The page size doubles, up to Options.PageItems, if the next page is needed within half a second.
// It halves after five seconds without a read. No page is read for a delayed URL, except for its
// tail.
//
// # Tails
//
// While a URL's breaker is open, or none of its attempts has succeeded for three seconds, its oldest
// deliveries may be the cause. The URL then has a tail: its newest due first attempts, which stay in
// memory even past diskNext. Three of four starts come from the tail, until one from the head
// succeeds. A page request with Before reads the disk queue backwards to fill the tail.
//
// A new item in the tail shortens the wait for the next probe, and may start beside attempts that
// hang. After [Erred], an open breaker stops only retries and replays, see also the type blame.
//
// The tail needs no second index, and no knowledge of payloads or event types. Its price is more
// probes at a dead URL that still gets deliveries. First attempts continue after a prompt 500
// because the receiver is alive, and only an attempt shows whether it can process a delivery. An
// outage with 500s thus costs each delivery one attempt.
//
// # Fairness
//
// A URL is ready if it has a due item in memory and no limit delays it. Start-time fair queueing
// picks the account, then the lane, then the URL that has used the least worker time. An attempt is
// charged the URL's average latency when it starts, and the difference when it ends. Two accounts
// that are always ready thus get the same worker time, to within one attempt each, regardless of
// their number of URLs or their backlog. Counting attempts instead would favour slow receivers,
// since one takes a millisecond and another half a minute.
//
// Fair turns do not help once hanging attempts hold every slot. So URLs fall into three bands, each
// with its own fair queue and a cap on its share of Options.Slots. Fast URLs may use all slots,
// unknown URLs half, and slow or failing URLs a quarter. The last two together may use three
// quarters, so fast URLs find a slot however many attempts hang.
//
// Within a URL, first attempts get four of every seven starts, retries two and replays one.
//
// # Long attempts
//
// No timeout tells how long an attempt will take: under /v2 each may take 15 minutes, and most take
// milliseconds. So attempts are sorted by their age. After ExpectLong, one that outlasts
// [LongAfter] frees its slot and takes one of Options.LongSlots. If its account has its share of
// those, Evicted returns it, and the caller ends it. The slots above thus turn over within
// LongAfter, whatever receivers do. A URL with mostly or many long attempts is in a fourth band,
// which starts them in long slots and so loses none.
//
// Such a URL is not throttled for being late: a late attempt counts as a success for its pace, only
// failures give it a tail, and an attempt that becomes long closes its breaker. Refusals
// beside long attempts limit only its concurrency, see the type jobLimit.
//
// # Claims
//
// Only a delivery's record has its payload's size and its lane's group, such as an application. The
// caller reads it after Next, and passes a [Claim] to Admit. A group may use half of each limit on
// slots, and payloads share Options.PayloadBytes, see the type payloadLedger. A group's payloads can
// also have a pace. After a refusal the caller calls Defer, and the item waits without a slot until
// its claim fits. So does an item whose TLS handshake would wait too long for the CPU, or whose attempt
// has failed in an outage of the server's proxy, resolver or sockets. Its URL then waits for an offer.
//
// Adding the size and the group to the disk queue would change stored data. The price of claiming
// late is a second read of the row after a refusal; a small send makes no claim. The claim also
// brings the group's rate, so changing that writes one record, and a start reads no application.
//
// The scheduler is not told when an outage ends. It makes offers to a few URLs a second, and each
// success releases several more. That also notices expired sends and changed URLs, and costs a few
// reads a second during the outage.
//
// # Limits
//
// SetLimits and SetURLLimits configure rate, [Quota], parallelism and pauses, which persist without
// traffic, as does a quota's usage.
// All other limits adapt to the results passed to Done, see the type control. A lane has at most
// Options.LaneConcurrency attempts in flight, besides some that hang, see laneLimit. If several
// URLs are active, each leaves some of these slots to the others, see shareOfFree. Suspend pauses
// an account: its deliveries stay queued, and its running attempts finish. WaitingForItem explains
// why an item is waiting. Lane, Lanes and URLs return the state, including [Crowding], and
// NextEvent reports breaker changes.
//
// A refusal does not say whether a limit or chance has caused it, so the type pacer compares the
// share of refusals at two paces. With Retry-After each refusal costs a pause, and the rate is
// computed from two runs between pauses instead; see measureBucket. A needless delay is worse than a
// refusal, which is retried. So a few failures begin no pace, and a pace expires with its evidence.
// Latency bounds the concurrency, see the type queueing. A URL that responds only with 429 has a
// retryHold.
//
// The state of an idle URL is kept for a minute, or ten if its breaker is open or its lane is
// failing. At most Options.IdleLanes idle URLs are kept.
//
// # Wheels
//
// A URL that is delayed, or whose first item is due later, has one entry in a timing wheel with 10
// ms ticks, regardless of its backlog. Delayed lanes have a separate wheel. The caller calls Wake
// at the time that NextWake returns. An item never starts early, and the wheel makes it at most 10
// ms late. If the clock steps back by more than a second, all URLs are re-evaluated, so the step
// does not delay them. The cost of a forward step is proportional to the entries that become due.
//
// # Calls in order
//
//	s := New(Options{})
//	s.Restore(...)                           // at start, for each lane with a queue on disk
//	s.Add(...), s.StoredBelow(...)           // as the log is applied, and written to disk
//	for d, ok := s.Next(now); ok; ...        // while there are workers
//	s.Done(..., Ended{...}, now)             // as attempts end: how, and how long they took
//	s.Recorded(...); s.Add(...)              // as that is applied, and retried
//	for p, ok := s.NextPage(); ok; ...       // while there are readers: s.AddPage(p, ...)
//	s.Wake(now); at, ok := s.NextWake()      // then sleep until at
//
// Suspend, Resume, Forget and SetURLLimits scan all URLs, and Lanes scans the requested number.
// Every other call is O(log n) in the items of the URL, the URLs of the lane, the lanes of the
// account, or the accounts. Work caused by time or by the watermark is done in bounded steps, with
// two exceptions that cost tens of nanoseconds per URL: a higher-level wheel slot cascades as a
// whole, and a backward clock step expires all URLs. Filling a tail visits the URL's items in memory,
// and OldestDue the URLs with deferred items.
// Memory is kept at its peak, after which nothing is allocated per item of a healthy URL.
//
// [Backoff] computes when a failed delivery is due again.
//
// # Not for other programs
//
// This package is a part of the server that earlier releases exported. Its released names stay, but
// programs should use only the packages that docs/embedding.md offers.
package scheduler
