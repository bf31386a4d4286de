// Package stored groups the packages that declare stored values and their bytes. It has no code.
//
//	record    the kinds of objects
//	params    the optional fields of a send
//	filters   the fields of a filter of deliveries
//	amend     a change to an accepted delivery
//	skips     the endpoints that a message has skipped
//	inorder   the ordering key of an endpoint
//	codec     encodes and decodes a value with one list of its fields
//	wire      the numbers and strings that all encodings consist of
//	protocol  the versions that a field or a kind can need
//
// Their encodings are part of the log and state formats: every later release must read them.
package stored
