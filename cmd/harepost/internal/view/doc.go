// Package view prints the server's responses, for every command that calls a server.
//
// Each kind of object has one [View], which says how it looks as text and as a row of a table. A
// command names a route, and the view makes the request, explains its error, prints its warnings,
// follows its pages, and prints text or JSON:
//
//	func (c *queuesGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
//		return queueView.Show(sh, api, http.MethodGet, c.route(), nil)
//	}
//
// With --json it prints the response as it came, including the fields that the view does not know.
//
// A command calls package client instead where that does more than send a request: where it waits,
// or encodes a filter. It then passes the result to [View.Print] or [View.PrintList].
package view
