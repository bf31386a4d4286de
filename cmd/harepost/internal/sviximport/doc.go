// Package sviximport copies event types, applications and endpoints from Svix to Harepost.
//
// It only reads the source. Each object is written by one idempotent request, and the destination
// is the only record of progress: a run skips the objects that are there, so the next run resumes
// after a kill.
//
// Whatever is not copied is reported. Svix's API hides sensitive header values and Ed25519 private
// keys, and its cloud has settings that Harepost lacks. An endpoint that loses any of these is
// created disabled. Later runs replace it only if the user supplies all its hidden values, so they
// never erase a value that was entered in the destination.
//
// [Run] copies several applications concurrently, and waits for its goroutines.
package sviximport
