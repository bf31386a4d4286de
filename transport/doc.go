// Package transport makes outbound attempts: it sends one HTTP request to a target
// and returns how that ended. It has no deliveries, schedules or storage.
//
//	t, err := transport.New(transport.Options{...})
//	err = t.CheckHost(ctx, host, port)   // before a send is accepted
//	t.Do(&req, &res)                     // one attempt, by its deadline
//	t.Close()
//
// # An attempt
//
//	Do ─ idle connection? ─ current and fresh? ──yes──┐
//	         │ none           └no: close, next         ▼
//	         └► resolve ► check all ► dial one ► TLS ► write ► head ► classify
//	            (cached)   (guard)    (guard)                   │        │
//	                                                          body ◄─────┘
//	                                     complete, and nothing after it: keep, else close
//
// # Guarantees
//
//   - No connection is made to an address that the guard refuses, whatever DNS,
//     redirects or spellings say. Names are resolved once. Forbidden addresses are left
//     out, and a name without others is refused. The connection goes to an address that
//     was checked, and the dialer's control hook checks the one that the kernel gets.
//     Redirects are not followed. A proxy (Options.Proxy) is asked for the checked
//     address, and for a name only with Options.ProxyResolves. A host that bypasses it
//     is resolved and checked as without a proxy.
//   - Restricted requests have their own guard, dialer and idle connections, so an exception
//     for other requests never applies to them. Their names are always resolved here.
//   - A kept connection is closed when its address is no longer one of the host's. The
//     name is resolved again when the TTL of its records is over, and after a minute at
//     the latest.
//   - A retry does not use a connection that was open at the host's latest 502, 503 or 504.
//   - A response is credited to the request that it answers. An idle connection is not
//     used again when anything has arrived on it, or more than its last response. A
//     response is refused when it was sent before the server had received any byte of
//     the request.
//   - A request is written at most twice, and only once if any byte of a response arrives.
//     Stale idle connections are replaced before the first byte. The second request goes on a
//     new connection, within the same deadline, and Timing.Resent shows it. It is sent, for any
//     method, if a kept connection is closed within a second or acknowledges nothing, or if
//     HTTP/2 reports the first as unprocessed. See also Request.MessageID and renegotiation.go.
//     A response that only refuses the connection's protocol is the exception to the first rule.
//   - Do returns by the attempt's deadline, which covers lookup, connect, TLS, request
//     and response head. A valid status line decides the outcome, as for curl. Faults in
//     the headers, or in the body that is read afterwards, change nothing, but the
//     connection is closed when they leave the end of the response in doubt. A response
//     counts also if it comes before the end of the request (early.go).
//   - Everything that a target controls is bounded: head 64 KiB (also each of at most 100
//     interim ones), body 64 KiB and one second, of which 4 KiB are kept (but see [Capture]), addresses,
//     aliases, cached names, TLS sessions, connections. Only the part of a body that is
//     kept is decompressed, into 4 KiB (both 20,000 bytes for a message). No text in a Result
//     comes from a target, except Body, Headers, Response, the names in a refused certificate, and what a
//     proxy gives as its reason (proxyverdict.go).
//
// # Idle connections
//
// A connection is kept for Options.IdleConnDuration, or as long as its receiver announces or has
// shown (idletime.go). One that the receiver has closed is released within six seconds. On Linux,
// missing acknowledgements reveal a connection that a firewall has dropped (ackwatch.go). Other
// systems send keep-alive probes instead. There, and behind a proxy, a drop can still cost a
// timeout, which shortens the destination's idle time.
//
// Keeping connections has the price of a rare duplicate, but a handshake costs many times a
// request. A request can cross the receiver's close, and only HTTP/2 tells whether it was
// processed, so it is sent again (resend.go).
//
// # Long waits
//
// A request with a timeout above 30 s turns on TCP keep-alive, and unless it is a message must connect
// within 20 s. An [Interrupt] ends its wait early (long.go).
//
// # Restrictions
//
// Names of private networks (single labels, .local, .internal, .svc) unless EgressAllow has
// addresses; numbers that pose as names; every address that is not public (guard.go lists
// them) unless EgressAllow has it; the server's own listeners in any case. Redirects, outdated
// TLS unless LegacyTLS is set, and request headers that belong to the connection or to Harepost.
//
// # TLS
//
// An identity holds the roots, and the sessions and verified chains that rest on them (identity.go,
// session.go). None of these, and no kept connection, outlives the roots or a certificate of its
// path, or serves a request with another [TLSCredential]. A resumed session keeps its first
// client's certificate, so each credential has its own keys in those caches and in the pool. Every
// decision is x509's; only the period in which it holds is stored.
//
// Handshakes take turns on a part of the processors (cpuqueue.go), and the deadline of an
// attempt moves by its wait. So do renegotiations (renegotiation.go). A server that refuses the
// first handshake gets a second, wider offer (legacytls.go). A stored session lacks the certificate
// that a renegotiation must compare, so such a request is resent. A receiver's quirks thus cost
// only that receiver.
//
// # HTTP/2
//
// HTTP/1.1 is preferred, because its path here is the fast one. HTTP/2 is used with servers
// that offer nothing else; see http2.go for the detection. Its connections are made,
// checked and pooled like the others and carry one request at a time. Requests and responses
// are converted from and to those of HTTP/1.1, so that both have the same headers, bounds and
// outcomes.
//
// # Outages
//
// An attempt that fails because of the proxy, the resolver or a lack of sockets has a Result.Outage.
// Control requests tell such a failure from one that a target has caused (watch.go, proxycheck.go).
// Otherwise a customer's receiver or name server could gain free retries.
//
// # Why not fasthttp's client
//
// Its parser refuses responses whose status every other client reads, because a header
// elsewhere in them is malformed; response.go and body.go read them. Its HostClient
// reuses a pooled connection without checking it, runs a cleaner goroutine per host that
// cannot be stopped, holds a 16 KiB reader for every attempt that waits, discards the bytes
// left in that reader when a connection returns to the pool, and does not report how long
// the phases of a dial took. Replacing it takes only a stack of idle connections
// per destination (pool.go) and a request head (head.go).
//
// # Goroutines
//
// One closes old idle connections, from New to Close. Each DNS lookup has one, and two more
// if it needs further queries; Options.Lookups bounds them, and Close ends them and waits. Attempts run
// in their callers' goroutines, and there are exactly as many connections in use as callers
// inside Do. An HTTP/2 connection has a goroutine of net/http that reads from it and ends
// when it is closed. A write that takes more than 50 ms has one that reads the response beside it,
// and an early 2xx one that watches the write. Do waits for both. Control requests to the proxy or
// the resolver have one too, which Close ends.
//
// # Bounds
//
// Idle connections beyond HostConns are closed instead of kept. Beyond IdleConns or 256 MiB, the
// destinations and owners with over a 64th of them lose theirs first, and then those that are rarely
// used (eviction.go); openings.go counts the price. A dial that would exceed Conns closes one by the
// same rule. Lookups and checks of the proxy do not count toward Conns. Destinations beyond Hosts and
// names beyond DNSEntries evict the least recently used. Lookups beyond sixteen times Lookups
// fail as dns_failure, which is retried. One Request.Owner gets half of both numbers. TLS sessions
// take up to 64 MiB and verified chains 24 MiB; the largest owners lose theirs first.
package transport
