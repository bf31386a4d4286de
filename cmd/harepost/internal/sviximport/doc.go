// Package sviximport copies event types, applications and endpoints from Svix to Harepost.
//
// It never changes the source server. Each request is idempotent, and the destination server is the
// only record of progress: a run skips the objects that already exist there, so the next run resumes an
// import that was killed.
//
// An endpoint's script, credentials, filter and ordering are each set by a separate request. An
// endpoint with any of these settings is created disabled, with a marker in its metadata. The last
// request removes the marker and enables the endpoint. A later run can thus tell an unfinished copy
// from an endpoint that the user has disabled.
//
// Everything that is not copied is reported. Svix's API hides sensitive header values, private keys and
// OAuth secrets. An endpoint whose copy lacks any of these values stays disabled. Later runs replace
// that endpoint only if the user supplies all of its hidden values, so they never erase a value that
// was entered in the destination.
//
// [Run] copies several applications concurrently, and waits for its goroutines.
//
// [Move] copies one application between two Harepost servers in the same way, and then directs the
// application's messages to the destination. Move records its progress in the application's movedTo
// field on both servers, and in a marker in the metadata of the copy.
package sviximport
