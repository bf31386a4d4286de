// Package qstash is the dialect of /v2, which works with QStash's client libraries.
//
// dialect.go has the routes, and each other file covers one concept. A QStash message is an ordinary
// send in which QStash.Enabled is set. The type draft builds that send from a request's path, headers
// and body:
//
//	d := a.newDraft(c, nil)
//	defer d.Release()
//	err := d.readRequest() // fills d.Send
//
// Package api tests the handlers over HTTP. The package starts no goroutines.
package qstash
