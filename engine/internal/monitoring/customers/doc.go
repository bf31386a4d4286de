// Package customers names the customer behind a destination, reports the health of endpoints, and
// ranks endpoints and applications. It also reports the conditions of endpoints, of ordering keys and
// of certificates.
//
// It stores nothing. Names come from the catalog, past attempts from the history, waiting messages
// from the endpoint's lane and order, and the candidates of a ranking from the statistics. Its results
// therefore agree with the other views of these, and survive a restart as they do. It starts no
// goroutines.
//
// The statistics only propose candidates, and each listed endpoint's figures come from its health.
// Their counters are bounded, so a ranking of many subjects is an estimate. A blocked endpoint
// makes no attempts, so the index of blocked orders proposes it, and a leader's task disables it.
//
// The methods of a [Service] call core.Read, so none may be called inside another read.
package customers
