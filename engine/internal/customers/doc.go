// Package customers names the customer behind a destination, and reports the health of endpoints.
//
// It stores nothing. Names come from the catalog, past attempts from the history, and waiting
// messages from the endpoint's lane, so its results agree with the other views of these, and survive
// a restart as they do. The package starts no goroutines.
//
// The methods of a [Service] call core.Read, so none may be called inside another read.
package customers
