// Package jsondec reads JSON request bodies without reflection or copying.
//
// A [Reader] checks the syntax and walks objects and arrays, for every dialect. A [Decoder] adds
// the rules of /v1: its errors are 400 responses that name the field, it refuses unknown fields,
// and it collects [Warnings]. The send path reuses a Decoder; other handlers use package fields,
// which is built on both. Neither type is safe for concurrent use.
package jsondec
