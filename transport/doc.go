// Package transport makes outbound attempts: it sends one HTTP request to a target and returns the
// result. It knows nothing of deliveries, schedules or storage.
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
// In the diagram, "current" means that the host still resolves to the connection's address, and
// "fresh" means that the connection is open and has no unread data. The guard is the SSRF protection,
// which decides which addresses may be connected to. A head is the request line or status line with
// the headers.
//
// # Guarantees
//
//   - No connection is made to an address that the guard refuses, regardless of DNS responses,
//     redirects or how the address is written. A name is resolved once for each dial. Its forbidden
//     addresses are skipped, and a name that has only forbidden addresses is refused. The connection
//     goes to an address that was checked, and the dialer's control hook checks the address that is
//     passed to the kernel. Redirects are not followed. A proxy (Options.Proxy) is asked to connect
//     to the checked address, and is given a name only with Options.ProxyResolves. A host that
//     bypasses the proxy is resolved and checked as if there were no proxy.
//   - Requests with Request.Restricted have their own guard, dialer and idle connections, so an
//     exception for other requests never applies to them. Their host names are always resolved by
//     this package, never by the proxy.
//   - A keep-alive connection is closed when its host no longer resolves to the connection's address.
//     The name is resolved again when the TTL of its records has expired, and after a minute at the
//     latest.
//   - A retry does not use a connection that was already open when the host last returned 502, 503 or
//     504. If the host has several addresses, that also holds for any failure of the connection's
//     address.
//   - A response is never attributed to the wrong request. An idle connection is not reused if any
//     data has arrived on it while it was idle, or if extra bytes followed its last response. A
//     response is refused if the server sent it before receiving any byte of the request. That last
//     check needs Linux. On macOS and Windows, an attempt can get a wrong result if a faulty receiver
//     sends an unrequested response on a keep-alive connection just as the next request is written.
//   - A request is written at most twice, and only once if any byte of a response arrives. A stale
//     idle connection is replaced before the first byte is written. The second request uses a new
//     connection, within the same deadline, and sets Timing.Resent. The request is resent, whatever
//     its method, if a keep-alive connection is closed within a second or its peer acknowledges no
//     byte, or if HTTP/2 reports the first request as unprocessed. Request.MessageID and
//     renegotiation.go describe further cases. There is one exception to "only once": a request is
//     resent after a response that only refuses the connection's protocol version.
//   - Do returns by the attempt's deadline, which covers the DNS lookup, the connect, TLS, the
//     request and the response head; [Transport.Do] lists the tolerances. A valid status line decides
//     the outcome, as it does for curl. Errors in the headers, or in the body that is read
//     afterwards, do not change the outcome, but the connection is closed if they make the end of the
//     response ambiguous. A response also counts if it arrives before the whole request is written
//     (early.go).
//   - Everything that a target controls is bounded. A response head may have 64 KiB, and so may each
//     of at most 100 interim (1xx) heads. The body is read for at most 64 KiB and one second, and its
//     first 4 KiB are kept (but see [Capture]). Only the kept part of a body is decompressed, into at
//     most 4 KiB. For a message, both limits of 4 KiB are 20,000 bytes instead. The numbers of
//     addresses, DNS aliases, cached names, TLS sessions and connections are bounded too. No text in
//     a Result comes from a target, except Body, Headers, Response, the names in a refused
//     certificate, and the reason that a proxy gives for a failure (proxyverdict.go).
//   - A job that streams its response is the exception to the last two rules. After a 2xx without a
//     length, the body of a Request.Job is read until it ends or until its deadline, whatever its size.
//     If it does not end properly, the attempt fails, and its Result has no status (stream.go).
//
// # Several addresses
//
// A dial tries up to four addresses of a name, and IPv6 only after IPv4 has failed. Within a family,
// the next address starts after 250 ms, beside the earlier ones (connect.go). An address that has just
// failed to connect or respond is tried last, and for a retry so is one that has responded with a 5xx
// (addresses.go). A failure is remembered for a minute, so one machine can get most of the traffic
// after a deploy. A name with one address takes none of these paths.
//
// # Idle connections
//
// The pool of idle connections is sharded by destination, and its bounds apply to all shards together.
// An idle connection is kept for Options.IdleConnDuration. It is kept for a shorter time if the
// receiver announces a shorter keep-alive timeout, or has been seen to close idle connections sooner
// (idletime.go). A connection that the receiver has closed is released within six seconds. On Linux,
// missing TCP acknowledgements reveal a connection that a firewall has silently dropped
// (ackwatch.go). Other systems send TCP keep-alive probes instead. On those systems, and behind a
// proxy, a dropped connection can still make an attempt time out. Such a timeout shortens the idle
// time for the destination's connections.
//
// Reusing connections causes a rare duplicate request, but a handshake costs many times as much as a
// request. The duplicate arises when the receiver closes a connection while a request is in transit.
// Only HTTP/2 reports whether such a request was processed, so the request is sent again (resend.go).
//
// # Long waits
//
// A request with a timeout above 30 s turns on TCP keep-alive, and so does the wait for a stream with a
// StreamTimeout. A job with such a timeout must also connect within 20 s. An [Interrupt] lets another
// goroutine end such a request early (long.go).
//
// # Restrictions
//
// The transport refuses:
//
//   - the names of private networks (single labels, .local, .internal, .svc), unless EgressAllow
//     lists any addresses;
//   - host names that are numeric forms of an IP address;
//   - every address that is not public (guard.go lists the ranges), unless EgressAllow includes it;
//   - the server's own listeners, whatever the options;
//   - outdated TLS, unless LegacyTLS is set.
//
// It also follows no redirects, and does not forward request headers that are hop-by-hop or that
// Harepost sets itself.
//
// # TLS
//
// The type identity holds the root CAs, and caches the TLS sessions and verified certificate chains
// that depend on those roots (identity.go, session.go). A cached session, a cached chain or a
// keep-alive connection is never used after the roots are replaced, after a certificate in its chain
// has expired, or for a request with a different [TLSCredential]. A resumed session keeps the client
// certificate of its first handshake, so the credential is part of the key in both caches and in the
// connection pool. Package x509 makes every decision to trust a chain; the cache stores only the
// period in which that decision is valid.
//
// Handshakes and renegotiations (renegotiation.go) may use only a part of the processors, and queue
// for them (cpuqueue.go). An attempt's deadline is extended by the time that it has waited in that
// queue. If a server refuses the first handshake, a second handshake offers more protocol versions
// and cipher suites (legacytls.go). A cached session lacks the server certificate that a
// renegotiation must compare, so a request that meets a renegotiation on a resumed session is resent.
// The workarounds for one receiver's quirks thus slow down only that receiver.
//
// # HTTP/2
//
// HTTP/1.1 is preferred, because this package's HTTP/1.1 code is faster. HTTP/2 is used with servers
// that offer nothing else; see http2.go for the detection. HTTP/2 connections are made, checked and
// pooled like HTTP/1.1 connections, and carry one request at a time. Requests are converted from the
// HTTP/1.1 format and responses are converted to it, so that both protocols have the same headers,
// limits and outcomes.
//
// # Outages
//
// An attempt that fails because of the server's proxy, its resolver or a lack of sockets has a
// Result.Outage. To distinguish such a failure from a failure that the target has caused, the
// transport sends the proxy or the resolver a control request, which no target can influence
// (watch.go, proxycheck.go). An attempt that fails in an outage need not count as an attempt, so
// without that check a customer's receiver or name server could fake an outage to gain extra retries.
//
// # Why not fasthttp's client
//
// The parser of fasthttp refuses a response with a malformed header, although every other client can
// read the status of such a response; response.go and body.go accept these responses. The HostClient
// of fasthttp reuses a pooled connection without checking it, runs a cleaner goroutine per host that
// cannot be stopped, holds a 16 KiB reader for every attempt that waits, discards the bytes left in
// that reader when a connection returns to the pool, and does not report how long the phases of a
// dial took. Replacing HostClient takes only a stack of idle connections per destination (pool.go)
// and an encoder for the request head (head.go).
//
// # Goroutines
//
// Attempts run in their callers' goroutines, and there are exactly as many connections in use as
// callers inside Do. The package starts these goroutines:
//
//   - One goroutine closes old idle connections, and runs from New to Close.
//   - Each DNS lookup has one goroutine, and two more if it needs further queries. Options.Lookups
//     bounds the lookups, and Close ends them and waits for them.
//   - A dial to a name with several addresses has a goroutine for each connect, and waits for all.
//   - Each HTTP/2 connection has a goroutine of net/http, which reads from the connection and ends
//     when the connection is closed.
//   - If writing a request takes more than 50 ms, a goroutine reads the response concurrently. If a
//     2xx arrives before the write has ended, another goroutine watches the write. Do waits for both.
//   - Control requests to the proxy or the resolver run in a goroutine, which Close ends.
//
// # Bounds
//
// These fields of [Options] bound the transport's resources:
//
//   - HostConns: a destination's further idle connections are closed instead of kept.
//   - IdleConns: if the idle connections exceed this number or 256 MiB, some are closed. Destinations
//     and owners that have over 1/64 of the idle connections lose connections first, and then rarely
//     used connections are closed (eviction.go). openings.go counts the new connections that this
//     causes.
//   - Conns: a dial that would exceed this number first closes an idle connection, chosen by the same
//     rule. DNS lookups and checks of the proxy do not count toward Conns.
//   - SpareConns: while these sockets are in use, further dials try their addresses in turn.
//   - Hosts and DNSEntries: a further destination or name evicts the least recently used entry.
//   - Lookups: this many DNS lookups may run concurrently. Once sixteen times as many are running or
//     waiting, further lookups fail as dns_failure, which is retried. One Request.Owner may use half
//     of both numbers.
//
// Cached TLS sessions take up to 64 MiB, and verified chains up to 24 MiB. In a full cache, the
// owners that use the most memory lose their entries first.
package transport
