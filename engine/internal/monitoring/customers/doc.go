// Package customers identifies the customer that a destination belongs to, reports the health of
// endpoints, and ranks endpoints and applications. It also reports the conditions (problems shown to
// the operator) of endpoints, of ordering keys and of certificates.
//
// The package stores nothing. It reads names from the catalog, past attempts from the history,
// waiting messages from the endpoint's lane and ordering key, and the candidates for a ranking from
// the statistics. Its results therefore agree with the other views of the same data, and survive a
// restart as that data does. The package starts no goroutines.
//
// The statistics only supply candidates. The figures shown for each listed endpoint come from the
// endpoint's health report. The statistics have a bounded number of counters, so a ranking of many
// applications or endpoints is an estimate. An ordered endpoint that a dead letter blocks makes no
// attempts, and so is missing from the statistics. The index of blocked ordering keys supplies such
// an endpoint as a candidate, and a task on the leader disables it.
//
// The methods of a [Service] call core.Read, so they must not be called inside another core.Read.
//
// Most of its tests are in package engine.
package customers
