// Package qstash is the dialect of /v2, which works with QStash's client libraries.
//
// dialect.go has the routes, and each other file one noun. A message is an ordinary send with
// QStash.Enabled, which a draft reads from a request's path, headers and body:
//
//	d := a.newDraft(c, nil)
//	defer d.Release()
//	err := d.readRequest() // fills d.Send
//
// Package api tests the handlers over HTTP. The package starts no goroutines.
package qstash
