// Package keys encodes the keys under which the state stores its data in Pebble. The layout is part
// of the on-disk format.
//
// Numbers are big-endian. An account has 8 bytes, an id or hash 16, and a day, bucket or n 4.
//
//	a account                       an account
//	k account key                   an API key
//	n account name                  a domain
//	d account status id             a delivery that is pending or finished within LateAfter
//	e account status day id         a late delivery (finished after LateAfter), under the day it finished
//	b account class id              a body that is stored outside its row
//	c account class day id          the same for a late delivery
//	q account destination due id n  queued attempt n, due in Unix milliseconds; the value is
//	                                Target.URLHash (8 bytes), or empty in data of release 979b2cd
//	i bucket account hash           a hash by which duplicates are recognized, unless it is under x; the
//	                                bucket is the 6-hour period of its first use
//	x start account hash            a send's idempotency key, in the period that begins at start (4 bytes of
//	                                Unix seconds); the value is the send's id
//	y account hash id               the same for a send that has outlived its entry under x
//	z account                       the account's periods under x; z alone has the first indexed id
//	w account                       the account's wrapped data key; see package seal
//	t account                       when an account was deleted, in zigzag milliseconds; kept until
//	                                the account's data is removed
//	r account key                   an application, endpoint or other record; see package record
//	j account job                   a bulk operation
//	l account destination           a lane's setting; see package lane
//	u account destination           a lane's backlog: its number of keys under q, and its name
//	o account hash                  the head of an ordering key: the delivery that may be sent next
//	p account hash number           a turn: a delivery that waits for an ordering key or a named queue
//	h account hash                  marks an ordering key that a dead letter blocks
//	v account name                  a named queue: its settings, its lag and its heads
//	f account class ended           dropped deliveries have ended before these Unix milliseconds; f alone
//	                                has the fence of exports, in zigzag milliseconds
//	s account minute ended          a slow delivery of that minute has ended before these Unix milliseconds
//	m                               Applied, Low, the pending count and the last order number
//
// Capital letters belong to package history.
//
// The keys of deliveries begin with the account and sort by id, and therefore by time. So a page of a
// list reads only the rows that it returns, and retention drops one range per account and status. A
// late delivery finished long after the time in its id. Storing late deliveries under e ensures that
// an expired range of d never holds a recently finished delivery.
//
// Each status has its own range, so a filter or retention for one status reads no rows of another
// status. The disk queue is per lane rather than per URL, so a host whose URLs each contain a
// different id needs no separate row for each URL. The cost is that reading one URL's backlog has to
// skip the entries of the lane's other URLs.
package keys
