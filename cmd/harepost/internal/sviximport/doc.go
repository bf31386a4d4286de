// Package sviximport copies event types, applications and endpoints from Svix to Harepost.
//
// It only reads the source. Each request is idempotent, and the destination is the only record of
// progress: a run skips the objects that are there, so the next run resumes after a kill.
//
// An endpoint's script, credentials, filter and order take requests of their own. Such an endpoint
// is created disabled, with a mark in its metadata. The last request removes the mark and enables
// it. So a later run can tell an unfinished copy from one that the user has disabled.
//
// Whatever is not copied is reported. Svix's API hides sensitive header values, private keys and
// OAuth secrets. An endpoint that lacks any of these stays disabled. Later runs replace it only if
// the user supplies all its hidden values, so they never erase a value that was entered in the
// destination.
//
// [Run] copies several applications concurrently, and waits for its goroutines.
//
// [Move] copies one application between two Harepost servers in the same way, and then switches its
// messages over. Its progress is in the application's movedTo on both, and in a mark in the copy's
// metadata.
package sviximport
