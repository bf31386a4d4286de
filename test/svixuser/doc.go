// Package svixuser lets tests use the Svix-compatible API as an application does, over HTTP.
//
// A [Resource] is a path with a token. It makes requests and returns a [Response], which it has
// checked against the OpenAPI document. A [Receiver] records the deliveries to an endpoint, and a
// [Sample] is an application with every kind of record. A failed check ends the test.
package svixuser
