// Package record encodes the keys and values of the catalog's records. They are part of the log and
// state formats. The package has no I/O and no goroutines.
//
// An account's keys begin with a [Kind]. Numbers are big-endian, and ids have 20 bytes.
//
//	a app           an application
//	h               the hidden application that receives operational webhooks
//	u uid           the id of the application with this uid
//	v app           the token generation of a deleted application (8 bytes), unless it is 0
//	x app id        a deleted application whose messages are being erased; see [Erasure]
//	e app endpoint  an endpoint
//	p endpoint      the id of the endpoint's application; keeps imported ids unique
//	l destination   the rate of an endpoint's lane (8 bytes each), if it has one
//	d app endpoint  a deleted endpoint, without its credentials
//	t name          an event type
//	i bucket hash   a stored response, under the 12 hours in which it was stored (4 and 16 bytes)
//	o               the id of the organization for which the account was created
//
// These keys belong to command.ServerAccount:
//
//	g organization  the organization's account (8 bytes)
//	s               the secret that signs tokens
//
// An endpoint's uid has no index, because an application's endpoints are always read together.
//
// A structured value begins with a version byte and uses package wire. Decoded strings alias the
// input. Confidential fields are in a [Private] part, so the rest can be checked without a key.
package record
