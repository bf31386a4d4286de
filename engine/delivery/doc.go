// Package delivery defines deliveries and their encodings. A delivery has an [ID], a [Status], a
// [Record] that describes the request to send, and an [Attempt] for each try. The state stores a
// delivery as a [Row].
//
// The package uses no clock, randomness or I/O. The encodings are part of the log and state formats:
// a change needs a new version byte, and decoders must keep reading the old versions. A new parameter
// of a send needs neither a version nor a flag: add it as a field of [Params].
//
// # Encoding of a record
//
// A record is encoded once, when the send is accepted. The same bytes go into the log and from
// there into the state. Numbers are uvarints unless noted, and strings are length-prefixed (see
// package wire).
//
//	version     byte: 1; 2 if the record is sealed (encrypted); 3 if it has optional parts, sealed or
//	            not; 4 if it has [Params]. A record is written in the lowest version that can hold it.
//	flags       byte: 1 sign, 2 respect Retry-After, 4 fixed backoff, 8 no jitter,
//	            16 sealed (from version 3), 32 has a flow key, 64 has an ordering key,
//	            128 the delivery does not block its ordering key if it becomes a dead letter
//	id          16 bytes
//	account     8 bytes, big-endian
//	not before  milliseconds after the id's time
//	expires     0: never, else 1 + milliseconds after the id's time
//	method      string
//	scheme, host, port, URI, URL
//	headers     count, then name and value of each
//	policy      max attempts, base delay, max delay, timeout (milliseconds)
//	idempotency key, metadata: strings
//	labels      count, then each
//	body bytes  the length of the body, which is stored after the record;
//	            a sealed body may be compressed, and this is the length before compression
//	body crc    4 bytes, CRC32C of the body: checked when the body is sent
//	flow key      string, if there is one
//	ordering key  string, if there is one
//	parts         from version 3: a byte of flags for the optional parts that follow
//	retry on      if parts has flag 1: a string with one byte per status, minus 400
//	message       if parts has flag 2: its id (16 bytes), application and endpoint (20 each),
//	              manual (a byte), event type, and the count and names of its channels
//	callbacks     if parts has flag 4: the callback and the failure callback, and their sealed
//	              headers as a string. Each callback is a byte of flags, 0 if it is absent; then
//	              method, target, headers, policy and retry on as above, retry expression, and delay
//	params        version 4: a string with a tag and a value for each parameter that is set
//
// # Encoding of an attempt
//
//	length      of the following fields
//	number
//	outcome     byte
//	status      HTTP status, 0: none
//	started     zigzag milliseconds since the Unix epoch
//	latency     microseconds
//	ended       zigzag milliseconds since the Unix epoch
//	next        0: none, else 1 + milliseconds after the end of the attempt
//	timing      flags byte (1 reused), dns, connect, tls, first byte: microseconds
//	error, remote IP: strings
//	body        flags byte (1 truncated), string
//	headers     string
//	flags       byte: 1 manual, 2 TLS session resumed, 4 request resent; with 16, the revision
//	            follows as a number
//	URL         string
//	callbacks   the ids of the callback and the failure callback, 16 bytes each; zero: none
//
// Among the last four fields, trailing empty fields are omitted. A decoder skips unknown bytes up to
// the length, so new fields can be appended without breaking the previous release.
//
// # Encoding of a row
//
//	version     byte, 1
//	flags       byte: 1 the body is inside the row, 2 replayed, 4 it has an ordering key
//	updated     zigzag milliseconds since the Unix epoch
//	base, due   if replayed: the number of attempts before the replay, and the due time in zigzag
//	            milliseconds since the Unix epoch
//	order       if it has an ordering key: the delivery's sequence number, see package state
//	amended     with flag 128, if the delivery was changed: the revision of the last change to the
//	            record, the revision of the last change to the due time, and the original URL
//	record      with its length
//	attempts    count, then all attempts as one string
//	body        the remaining bytes, if the body is inside the row
package delivery
